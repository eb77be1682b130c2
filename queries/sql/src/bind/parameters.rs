//! Tracks the types of the parameters `$1`, `$2` and so on, which are either declared or inferred from context.
//!
//! An undeclared parameter has type `unknown` until its first coercion determines the type. As in PostgreSQL, a
//! parameter whose type is never determined is an error.

use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, error};

/// The highest parameter number, which is the limit of the protocol's Bind message.
pub(crate) const PARAMETERS_MAX: usize = 65535;

/// The parameters of a statement.
#[derive(Debug, Default)]
pub(crate) struct Parameters {
    /// The type of each parameter, or `unknown` if it is not determined yet.
    types: Vec<PgType>,
    /// For each parameter, the number of references that were bound as `unknown` and not coerced since.
    open: Vec<usize>,
    /// For each parameter, the text position of its first untyped reference.
    places: Vec<Option<usize>>,
    /// Whether this kind of statement must not have parameters.
    forbidden: bool,
}

impl Parameters {
    pub(crate) fn declared(types: &[PgType]) -> Self {
        let (open, places) = (vec![0; types.len()], vec![None; types.len()]);
        Self { types: types.to_vec(), open, places, forbidden: false }
    }

    /// Creates a tracker that rejects every parameter, for statements such as `CREATE VIEW` that receive no values.
    pub(crate) fn forbidden() -> Self {
        Self { forbidden: true, ..Self::default() }
    }

    /// Records a reference to the 1-based parameter `number`. Returns its 0-based index and its type, which may still
    /// be `unknown`.
    pub(crate) fn refer(
        &mut self,
        number: usize,
        position: Option<usize>,
    ) -> Result<(usize, PgType)> {
        let missing =
            || error!(UNDEFINED_PARAMETER, "there is no parameter ${number}").at(position);
        let place = number.checked_sub(1).ok_or_else(missing)?;
        if place >= PARAMETERS_MAX || self.forbidden {
            return Err(missing());
        }
        if self.types.len() < number {
            self.types.resize(number, PgType::Unknown);
            self.open.resize(number, 0);
            self.places.resize(number, None);
        }
        if self.types[place] == PgType::Unknown {
            self.open[place] += 1;
            self.places[place] = self.places[place].or(position);
        }
        Ok((place, self.types[place]))
    }

    /// Sets the type of a parameter that was bound as `unknown`. Fails if another use has set a different type.
    pub(crate) fn decide(&mut self, place: usize, ty: PgType) -> Result<()> {
        let known = self.types[place];
        if known != PgType::Unknown && known != ty {
            let message = format!("inconsistent types deduced for parameter ${}", place + 1);
            return Err(SqlError::new(SqlState::AMBIGUOUS_PARAMETER, message)
                .with_detail(format!("{known} versus {ty}"))
                .at(self.places[place]));
        }
        self.open[place] = self.open[place].saturating_sub(1);
        self.types[place] = ty;
        Ok(())
    }

    /// Returns the type determined so far for a parameter.
    pub(crate) fn known(&self, place: usize) -> PgType {
        self.types.get(place).copied().unwrap_or(PgType::Unknown)
    }

    /// Returns the final types. Fails if a parameter, or a reference to one, is still untyped.
    pub(crate) fn finish(self) -> Result<Vec<PgType>> {
        for (place, ty) in self.types.iter().enumerate() {
            let message = || format!("could not determine data type of parameter ${}", place + 1);
            if *ty == PgType::Unknown {
                return Err(SqlError::new(SqlState::INDETERMINATE_DATATYPE, message()));
            }
            if self.open[place] > 0 {
                return Err(
                    SqlError::new(SqlState::AMBIGUOUS_PARAMETER, message()).at(self.places[place])
                );
            }
        }
        Ok(self.types)
    }
}
