//! Functions that format values of any type into strings: `concat`, `format`, `quote_literal` and `||`.

use super::arguments::{Typed, typed};
use super::define::{cheap, f};
use super::estimate::{as_quoted, as_text};
use super::output::{Allowance, TextOutput};
use super::{Arguments, FunctionTable, ScalarFunction, registry};
use crate::Datum;
use crate::PgType::{self, *};
use crate::context::EvalContext;
use crate::error::{Result, error, invalid};
use crate::names;
use crate::text::to_string_in;

pub(super) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// Casts a value to text. The cast can differ from the output format: `true` becomes "true", not "t".
fn cast_to_text(context: &EvalContext, ty: PgType, value: &Datum) -> Result<Datum> {
    match registry::cast(ty, Text).and_then(|cast| cast.function) {
        Some(function) => (function.call)(context, std::slice::from_ref(value)),
        None if ty == Text => Ok(value.clone()),
        None => Ok(to_string_in(context, value, ty)?.into()),
    }
}

/// Joins the non-null values with a separator. Returns null if the `VARIADIC` array was null.
fn join(
    context: &EvalContext,
    values: Option<Vec<(PgType, Datum)>>,
    separator: &str,
) -> Result<Datum> {
    let Some(values) = values else { return Ok(Datum::Null) };
    let mut out = TextOutput::new(context);
    for (place, (ty, value)) in values.iter().filter(|(_, value)| !value.is_null()).enumerate() {
        if place > 0 {
            out.push(separator)?;
        }
        out.push_value(value, *ty)?;
    }
    Ok(out.finish())
}

fn concat(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    join(context, typed(arguments)?.spread(0), "")
}

fn concat_ws(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    if arguments.null(0) {
        return Ok(Datum::Null);
    }
    join(context, typed(arguments)?.spread(1), arguments.text(0)?)
}

/// Implements `anynonarray || text` and `text || anynonarray`.
fn append(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    let Typed { values, types, .. } = typed(arguments)?;
    let mut out = String::with_capacity(32);
    for (ty, value) in types.iter().zip(values) {
        out.push_str([cast_to_text(context, *ty, value)?].text(0)?);
    }
    Ok(out.into())
}

/// Quotes text as a SQL string literal.
pub fn quote_literal(text: &str) -> String {
    let escaped = text.replace('\'', "''");
    if escaped.contains('\\') {
        format!("E'{}'", escaped.replace('\\', "\\\\"))
    } else {
        format!("'{escaped}'")
    }
}

fn quote_any(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    let Typed { values, types, .. } = typed(arguments)?;
    match (types.first(), values.first()) {
        (Some(ty), Some(value)) if !value.is_null() => {
            Ok(quote_literal([cast_to_text(context, *ty, value)?].text(0)?).into())
        }
        _ => Ok(Datum::text("NULL")),
    }
}

/// A specifier of `format`: `%[position$][flags][width]type`.
#[derive(Default)]
struct Specifier {
    argument: Option<usize>,
    at_left: bool,
    width: Option<i64>,
    /// The argument that supplies the width, for `*` and `*n$`.
    width_argument: Option<WidthArgument>,
    kind: char,
}

/// The argument that supplies a width: the next one, or the one at a 0-based position.
enum WidthArgument {
    Next,
    Place(usize),
}

struct Formatter<'a> {
    rest: std::iter::Peekable<std::str::Chars<'a>>,
}

impl Formatter<'_> {
    fn number(&mut self) -> Result<Option<usize>> {
        let mut value: Option<i32> = None;
        while let Some(digit) = self.rest.peek().and_then(|it| it.to_digit(10)) {
            self.rest.next();
            let digit = i32::try_from(digit).unwrap_or(0);
            let next = value.unwrap_or(0).checked_mul(10).and_then(|it| it.checked_add(digit));
            value = Some(
                next.ok_or_else(|| error!(NUMERIC_VALUE_OUT_OF_RANGE, "number is out of range"))?,
            );
        }
        Ok(value.and_then(|it| usize::try_from(it).ok()))
    }

    fn position(number: usize) -> Result<usize> {
        number.checked_sub(1).ok_or_else(|| {
            invalid("format specifies argument 0, but arguments are numbered from 1")
        })
    }

    fn specifier(&mut self) -> Result<Specifier> {
        let unterminated = || {
            invalid("unterminated format() type specifier")
                .with_hint("For a single \"%\" use \"%%\".")
        };
        let mut found = Specifier::default();
        let mut width = self.number()?;
        if let (Some(number), Some('$')) = (width, self.rest.peek()) {
            self.rest.next();
            found.argument = Some(Self::position(number)?);
            width = None;
        }
        if width.is_none() {
            while self.rest.peek() == Some(&'-') {
                self.rest.next();
                found.at_left = true;
            }
            if self.rest.peek() == Some(&'*') {
                self.rest.next();
                let number = self.number()?;
                if number.is_some() && self.rest.next() != Some('$') {
                    return Err(invalid("width argument position must be ended by \"$\""));
                }
                found.width_argument = Some(match number {
                    None => WidthArgument::Next,
                    Some(number) => WidthArgument::Place(Self::position(number)?),
                });
            } else {
                width = self.number()?;
            }
        }
        found.width = width.and_then(|it| i64::try_from(it).ok());
        found.kind = self.rest.next().ok_or_else(unterminated)?;
        Ok(found)
    }
}

fn format(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    if arguments.null(0) {
        return Ok(Datum::Null);
    }
    let values = typed(arguments)?.spread(1).unwrap_or_default();
    let mut formatter = Formatter { rest: arguments.text(0)?.chars().peekable() };
    let mut out = TextOutput::new(context);
    let mut next = 0;
    while let Some(character) = formatter.rest.next() {
        if character != '%' {
            out.push(character.encode_utf8(&mut [0; 4]))?;
            continue;
        }
        if formatter.rest.peek() == Some(&'%') {
            formatter.rest.next();
            out.push("%")?;
            continue;
        }
        let specifier = formatter.specifier()?;
        if !matches!(specifier.kind, 's' | 'I' | 'L') {
            let message = format!("unrecognized format() type specifier \"{}\"", specifier.kind);
            return Err(invalid(message).with_hint("For a single \"%\" use \"%%\"."));
        }
        let mut argument = |place: Option<usize>| {
            let place = place.unwrap_or(next);
            next = place + 1;
            values.get(place).ok_or_else(|| invalid("too few arguments for format()"))
        };
        let (mut at_left, mut width) = (specifier.at_left, specifier.width.unwrap_or(0));
        if let Some(wanted) = specifier.width_argument {
            let place = match wanted {
                WidthArgument::Next => None,
                WidthArgument::Place(place) => Some(place),
            };
            width = width_of(&argument(place)?.1)?;
            at_left |= width < 0;
        }
        let (ty, value) = argument(specifier.argument)?;
        let mut allowance = Allowance::default();
        allowance.cover(context, as_quoted(std::slice::from_ref(value))?)?;
        let text = converted(context, specifier.kind, *ty, value)?;
        pad(&text, at_left, width.unsigned_abs(), &mut out)?;
    }
    Ok(out.finish())
}

/// Whether each width in the format string is a constant below 1,000.
fn has_small_widths(arguments: &[Datum]) -> bool {
    let Ok(format) = arguments.text(0) else { return true };
    format.split('%').skip(1).all(|specifier| {
        let mut options = specifier.bytes().take_while(|byte| !byte.is_ascii_alphabetic());
        options.clone().take_while(|byte| b"0123456789$-".contains(byte)).count() <= 3
            && !options.any(|byte| byte == b'*')
    })
}

fn width_of(value: &Datum) -> Result<i64> {
    match value {
        Datum::Null => Ok(0),
        Datum::Int2(it) => Ok(i64::from(*it)),
        Datum::Int4(it) => Ok(i64::from(*it)),
        Datum::Int8(it) => Ok(*it),
        Datum::Text(it) => crate::text::number::read_int(it, Int4).map(|it: i32| i64::from(it)),
        _ => Err(invalid("width must be a number")),
    }
}

fn converted(context: &EvalContext, kind: char, ty: PgType, value: &Datum) -> Result<String> {
    if value.is_null() {
        return match kind {
            'I' => Err(error!(
                NULL_VALUE_NOT_ALLOWED,
                "null values cannot be formatted as an SQL identifier"
            )),
            'L' => Ok("NULL".to_owned()),
            _ => Ok(String::new()),
        };
    }
    let text = to_string_in(context, value, ty)?;
    Ok(match kind {
        'I' => names::quote(&text),
        'L' => quote_literal(&text),
        _ => text,
    })
}

fn pad(text: &str, at_left: bool, width: u64, out: &mut TextOutput<'_>) -> Result<()> {
    let missing = usize::try_from(width).unwrap_or(usize::MAX).saturating_sub(text.chars().count());
    let (before, after) = if at_left { (0, missing) } else { (missing, 0) };
    out.push_spaces(before)?;
    out.push(text)?;
    out.push_spaces(after)
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(3058, "concat", &[Any], Text, concat).typed().lax().stable().variadic(),
    f(3059, "concat_ws", &[Text, Any], Text, concat_ws).typed().lax().stable().variadic(),
    f(2004, "anytextcat", &[AnyNonArray, Text], Text, append).typed().stable().enlarging(as_text),
    f(2003, "textanycat", &[Text, AnyNonArray], Text, append).typed().stable().enlarging(as_text),
    f(1282, "quote_ident", &[Text], Text, |_, a| Ok(names::quote(a.text(0)?).into())).enlarging(as_quoted),
    f(1283, "quote_literal", &[Text], Text, |_, a| Ok(quote_literal(a.text(0)?).into())).enlarging(as_quoted),
    f(1289, "quote_nullable", &[Text], Text, |_, a| Ok(if a.null(0) { Datum::text("NULL") } else { quote_literal(a.text(0)?).into() })).lax().enlarging(as_quoted),
    f(1285, "quote_literal", &[AnyElement], Text, quote_any).typed().stable().enlarging(as_quoted),
    f(1290, "quote_nullable", &[AnyElement], Text, quote_any).typed().lax().stable().enlarging(as_quoted),
    f(3539, "format", &[Text, Any], Text, format).typed().lax().stable().variadic().cheap_if(has_small_widths),
    f(3540, "format", &[Text], Text, |c, a| { let mut all = a.to_vec(); all.push(no_types()); format(c, &all) }).lax().stable().cheap_if(has_small_widths),
]);

/// Returns the argument type list for a `format` call that has only the format string.
fn no_types() -> Datum {
    use crate::ArrayValue;
    let text = Datum::Oid(Text.oid());
    Datum::Array(std::sync::Arc::new(ArrayValue {
        element: Oid,
        dimensions: vec![(1, 1)],
        elements: vec![text],
    }))
}
