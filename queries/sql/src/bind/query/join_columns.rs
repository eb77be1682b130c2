//! Binds `JOIN .. USING` and `NATURAL JOIN`, which merge the columns that have the same name on both sides.

use rotabase_executor::plan::{Expr, JoinKind};
use rotabase_values::error::{Result, error};
use rotabase_values::functions::common_type;
use sqlparser::ast;

use crate::bind::binder::Binder;
use crate::bind::expression::record::declare_fields;
use crate::bind::scope::{NamedColumn, Namespace};

impl Binder<'_> {
    /// Merges the columns in `names`. Returns the join's namespace and its equality condition. The column numbers of
    /// `right` must already be shifted.
    pub(crate) fn merge(
        &mut self,
        left: Namespace,
        right: Namespace,
        kind: JoinKind,
        names: &[ast::Ident],
    ) -> Result<(Namespace, Option<Expr>)> {
        let (mut merged, mut equal) = (Vec::new(), Vec::new());
        for (place, name) in names.iter().enumerate() {
            if names[..place].iter().any(|other| other.value == name.value) {
                return Err(error!(
                    DUPLICATE_COLUMN,
                    "column name \"{}\" appears more than once in USING clause", name.value
                )
                .at(self.text.at_ident(name)));
            }
            let left_column = only_column(&left, name, "left")?;
            let right_column = only_column(&right, name, "right")?;
            let (column, condition) = self.merge_column(left_column, right_column, kind, name)?;
            merged.push(column);
            equal.push(condition);
        }
        let is_merged = |column: &NamedColumn| names.iter().any(|name| name.value == column.name);
        let mut namespace = Namespace { width: left.width + right.width, ..Namespace::default() };
        namespace.relations = left.relations.into_iter().chain(right.relations).collect();
        let rest =
            left.columns.into_iter().chain(right.columns).filter(|column| !is_merged(column));
        namespace.columns = merged.into_iter().chain(rest).collect();
        let on = match equal.len() {
            0 => None,
            1 => equal.pop(),
            _ => Some(Expr::And(equal)),
        };
        Ok((namespace, on))
    }

    fn merge_column(
        &mut self,
        left: NamedColumn,
        right: NamedColumn,
        kind: JoinKind,
        name: &ast::Ident,
    ) -> Result<(NamedColumn, Expr)> {
        let origin = ast::Expr::Identifier(name.clone());
        let at = self.text.at_ident(name);
        let condition =
            self.operator("=", left.expr.clone(), &origin, right.expr.clone(), &origin)?;
        let types = [left.expr.ty(), right.expr.ty()];
        let ty = common_type(&types, "JOIN/USING").map_err(|error| error.at(at))?;
        let left_fits = types[0] == ty;
        let value = match kind {
            JoinKind::Full => {
                let inputs = vec![
                    self.coerce(left.expr.clone(), ty, None)?,
                    self.coerce(right.expr.clone(), ty, None)?,
                ];
                let fields = left.fields.clone().merge(right.fields.clone());
                declare_fields(Expr::Coalesce(inputs, ty), &fields)?
            }
            JoinKind::Right => self.coerce(right.expr.clone(), ty, None)?,
            JoinKind::Inner if !left_fits && types[1] == ty => right.expr.clone(),
            _ => self.coerce(left.expr.clone(), ty, None)?,
        };
        let source = if matches!(kind, JoinKind::Right) { right } else { left };
        let (typmod, origin) =
            if kind == JoinKind::Full { (-1, (0, 0)) } else { (source.typmod, source.origin) };
        Ok((NamedColumn { expr: value, typmod, origin, in_star: true, ..source }, condition))
    }
}

/// Returns the column with this name on one side of a join. Fails unless there is exactly one.
fn only_column(side: &Namespace, name: &ast::Ident, which: &str) -> Result<NamedColumn> {
    let mut found = side.columns.iter().filter(|column| column.name == name.value);
    match (found.next(), found.next()) {
        (Some(column), None) => Ok(column.clone()),
        (Some(_), Some(_)) => Err(error!(
            AMBIGUOUS_COLUMN,
            "common column name \"{}\" appears more than once in {which} table", name.value
        )),
        (None, _) => Err(error!(
            UNDEFINED_COLUMN,
            "column \"{}\" specified in USING clause does not exist in {which} table", name.value
        )),
    }
}
