//! The comparison operators of every type.

use std::cmp::Ordering;

use super::bounds::{COMPARED_INSTANT, End, TIMES_OF_DATE};
use super::define::{cheap, comparison, f};
use super::{Arguments, FunctionTable, OperandOrder, ScalarFunction, registry};
use crate::PgType::{self, *};
use crate::compare::{Comparison, any, array_values, is_comparable, is_ordered, padded, records};
use crate::context::EvalContext;
use crate::datetime::{DAY, TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY, zone};
use crate::error::{Result, SqlError, SqlState, error};
use crate::{ArrayValue, Datum};

pub(super) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// A comparison in the default order that replaces one in another order, so that its operands can be hashed and sorted.
#[derive(Clone, Copy, Debug)]
pub struct KeyComparison {
    /// The function that compares the converted operands.
    pub function: &'static ScalarFunction,
    /// The function that converts each operand, if it needs one. It accepts every value.
    pub conversions: [Option<&'static ScalarFunction>; 2],
}

impl KeyComparison {
    /// Returns the replacement of a comparison function, if it needs and has one.
    pub fn of(function: &ScalarFunction) -> Option<Self> {
        let (operator, order) = function.comparison?;
        let conversion: &'static ScalarFunction = match order {
            OperandOrder::Default | OperandOrder::Custom => return None,
            OperandOrder::Unpadded => registry::cast(Bpchar, Text)?.function?,
            OperandOrder::Datetime if function.arguments.contains(&TimestampTz) => {
                &COMPARED_INSTANT
            }
            OperandOrder::Datetime => TIMES_OF_DATE.at(End::Lower),
        };

        let (key, wanted) = (conversion.result, Some((operator, OperandOrder::Default)));
        let [left, right] = function.arguments else { return None };
        Some(Self {
            function: FUNCTIONS
                .iter()
                .find(|it| it.comparison == wanted && it.arguments == [key, key])?,
            conversions: [left, right].map(|ty| (*ty != key).then_some(conversion)),
        })
    }
}

/// Fails if `function` compares arrays of the type `ty`, and their elements lack that comparison. The binder must check
/// this, because a comparison in the default order runs without a call.
pub fn check_array_comparison(function: &ScalarFunction, ty: PgType) -> Result<()> {
    match (function.comparison, ty.element()) {
        (Some((operator, _)), Some(element)) => check_type(element, operator),
        _ => Ok(()),
    }
}

fn operands(arguments: &[Datum]) -> Result<(&Datum, &Datum)> {
    match arguments {
        [left, right] => Ok((left, right)),
        _ => Err(SqlError::internal("a comparison has two arguments")),
    }
}

/// Compares two arguments in the default order.
pub(super) fn by_default(_: &EvalContext, arguments: &[Datum], _: Comparison) -> Result<Ordering> {
    operands(arguments).map(|(left, right)| any(left, right))
}

fn of_characters(_: &EvalContext, arguments: &[Datum], _: Comparison) -> Result<Ordering> {
    operands(arguments).map(|(left, right)| padded(left, right))
}

/// Compares any two of `date`, `timestamp` and `timestamptz`. Local values use the session's time zone.
fn mixed(context: &EvalContext, arguments: &[Datum], _: Comparison) -> Result<Ordering> {
    let (left, right) = operands(arguments)?;
    let with_zone = matches!(left, Datum::TimestampTz(_)) || matches!(right, Datum::TimestampTz(_));
    let moment = |value: &Datum| {
        let local = match value {
            Datum::Date(i32::MIN) => return TIMESTAMP_MINUS_INFINITY,
            Datum::Date(i32::MAX) => return TIMESTAMP_INFINITY,
            Datum::TimestampTz(it) => return *it,
            Datum::Date(days) => i64::from(*days).saturating_mul(DAY).min(TIMESTAMP_INFINITY - 1),
            Datum::Timestamp(it) => *it,
            _ => return 0,
        };
        let finite = local != TIMESTAMP_INFINITY && local != TIMESTAMP_MINUS_INFINITY;
        if with_zone && finite { zone::to_utc(&context.settings.time_zone, local) } else { local }
    };
    Ok(moment(left).cmp(&moment(right)))
}

/// Returns the error for a type that lacks an equality operator or a comparison function.
pub(crate) fn no_operator(ty: PgType, what: &str) -> SqlError {
    error!(UNDEFINED_FUNCTION, "could not identify {what} for type {ty}")
}

/// Fails if the type lacks the equality or ordering that `operator` needs.
fn check_type(ty: PgType, operator: Comparison) -> Result<()> {
    let equality = matches!(operator, Comparison::Equal | Comparison::NotEqual);
    if equality && !is_comparable(ty) {
        return Err(no_operator(ty, "an equality operator"));
    }
    if !equality && !is_ordered(ty) {
        return Err(no_operator(ty, "a comparison function"));
    }
    Ok(())
}

fn of_records(_: &EvalContext, arguments: &[Datum], operator: Comparison) -> Result<Ordering> {
    let (left, right) = (arguments.record(0)?, arguments.record(1)?);
    let mismatch = |message: String| SqlError::new(SqlState::DATATYPE_MISMATCH, message);
    for (place, ((a, _), (b, _))) in left.iter().zip(right).enumerate() {
        if a != b && !(a.category() == b'S' && b.category() == b'S') {
            let message = format!(
                "cannot compare dissimilar column types {a} and {b} at record column {}",
                place + 1
            );
            return Err(mismatch(message));
        }
        check_type(*a, operator)?;
    }
    if left.len() != right.len() {
        return Err(mismatch(
            "cannot compare record types with different numbers of columns".to_owned(),
        ));
    }
    Ok(records(left, right))
}

fn of_arrays(_: &EvalContext, arguments: &[Datum], operator: Comparison) -> Result<Ordering> {
    let (left, right): (&ArrayValue, &ArrayValue) = (arguments.array(0)?, arguments.array(1)?);
    check_type(left.element, operator)?;
    Ok(array_values(left, right))
}

fn xid_integer(arguments: &[Datum], test: fn(Ordering) -> bool) -> Result<Datum> {
    Ok(Datum::Bool(test(arguments.oid(0)?.cmp(&arguments.int4(1)?.cast_unsigned()))))
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    comparison!(852, "int48eq", Int4 Equal Int8),
    comparison!(853, "int48ne", Int4 NotEqual Int8),
    comparison!(854, "int48lt", Int4 Less Int8),
    comparison!(56, "boollt", Bool Less Bool),
    comparison!(57, "boolgt", Bool Greater Bool),
    comparison!(855, "int48gt", Int4 Greater Int8),
    comparison!(856, "int48le", Int4 LessOrEqual Int8),
    comparison!(857, "int48ge", Int4 GreaterOrEqual Int8),
    comparison!(84, "boolne", Bool NotEqual Bool),
    comparison!(60, "booleq", Bool Equal Bool),
    comparison!(61, "chareq", Char Equal Char),
    comparison!(62, "nameeq", Name Equal Name),
    comparison!(63, "int2eq", Int2 Equal Int2),
    comparison!(64, "int2lt", Int2 Less Int2),
    comparison!(65, "int4eq", Int4 Equal Int4),
    comparison!(66, "int4lt", Int4 Less Int4),
    comparison!(67, "texteq", Text Equal Text),
    comparison!(240, "nameeqtext", Name Equal Text),
    comparison!(241, "namelttext", Name Less Text),
    comparison!(242, "nameletext", Name LessOrEqual Text),
    comparison!(243, "namegetext", Name GreaterOrEqual Text),
    comparison!(244, "namegttext", Name Greater Text),
    comparison!(245, "namenetext", Name NotEqual Text),
    comparison!(247, "texteqname", Text Equal Name),
    comparison!(248, "textltname", Text Less Name),
    comparison!(249, "textlename", Text LessOrEqual Name),
    comparison!(250, "textgename", Text GreaterOrEqual Name),
    comparison!(251, "textgtname", Text Greater Name),
    comparison!(252, "textnename", Text NotEqual Name),
    comparison!(68, "xideq", Xid Equal Xid),
    f(1319, "xideqint4", &[Xid, Int4], Bool, |_, a| xid_integer(a, Ordering::is_eq)),
    comparison!(69, "cideq", Cid Equal Cid),
    comparison!(1292, "tideq", Tid Equal Tid),
    comparison!(1265, "tidne", Tid NotEqual Tid),
    comparison!(467, "int8eq", Int8 Equal Int8),
    comparison!(468, "int8ne", Int8 NotEqual Int8),
    comparison!(469, "int8lt", Int8 Less Int8),
    comparison!(470, "int8gt", Int8 Greater Int8),
    comparison!(471, "int8le", Int8 LessOrEqual Int8),
    comparison!(472, "int8ge", Int8 GreaterOrEqual Int8),
    comparison!(474, "int84eq", Int8 Equal Int4),
    comparison!(475, "int84ne", Int8 NotEqual Int4),
    comparison!(476, "int84lt", Int8 Less Int4),
    comparison!(477, "int84gt", Int8 Greater Int4),
    comparison!(478, "int84le", Int8 LessOrEqual Int4),
    comparison!(479, "int84ge", Int8 GreaterOrEqual Int4),
    comparison!(144, "int4ne", Int4 NotEqual Int4),
    comparison!(145, "int2ne", Int2 NotEqual Int2),
    comparison!(146, "int2gt", Int2 Greater Int2),
    comparison!(147, "int4gt", Int4 Greater Int4),
    comparison!(148, "int2le", Int2 LessOrEqual Int2),
    comparison!(149, "int4le", Int4 LessOrEqual Int4),
    comparison!(151, "int2ge", Int2 GreaterOrEqual Int2),
    comparison!(150, "int4ge", Int4 GreaterOrEqual Int4),
    comparison!(157, "textne", Text NotEqual Text),
    comparison!(158, "int24eq", Int2 Equal Int4),
    comparison!(159, "int42eq", Int4 Equal Int2),
    comparison!(160, "int24lt", Int2 Less Int4),
    comparison!(161, "int42lt", Int4 Less Int2),
    comparison!(162, "int24gt", Int2 Greater Int4),
    comparison!(163, "int42gt", Int4 Greater Int2),
    comparison!(164, "int24ne", Int2 NotEqual Int4),
    comparison!(165, "int42ne", Int4 NotEqual Int2),
    comparison!(166, "int24le", Int2 LessOrEqual Int4),
    comparison!(167, "int42le", Int4 LessOrEqual Int2),
    comparison!(168, "int24ge", Int2 GreaterOrEqual Int4),
    comparison!(169, "int42ge", Int4 GreaterOrEqual Int2),
    comparison!(184, "oideq", Oid Equal Oid),
    comparison!(185, "oidne", Oid NotEqual Oid),
    comparison!(716, "oidlt", Oid Less Oid),
    comparison!(1638, "oidgt", Oid Greater Oid),
    comparison!(717, "oidle", Oid LessOrEqual Oid),
    comparison!(1639, "oidge", Oid GreaterOrEqual Oid),
    comparison!(287, "float4eq", Float4 Equal Float4),
    comparison!(288, "float4ne", Float4 NotEqual Float4),
    comparison!(289, "float4lt", Float4 Less Float4),
    comparison!(291, "float4gt", Float4 Greater Float4),
    comparison!(290, "float4le", Float4 LessOrEqual Float4),
    comparison!(292, "float4ge", Float4 GreaterOrEqual Float4),
    comparison!(70, "charne", Char NotEqual Char),
    comparison!(1246, "charlt", Char Less Char),
    comparison!(72, "charle", Char LessOrEqual Char),
    comparison!(73, "chargt", Char Greater Char),
    comparison!(74, "charge", Char GreaterOrEqual Char),
    comparison!(659, "namene", Name NotEqual Name),
    comparison!(619, "oidvectorne", OidVector NotEqual OidVector),
    comparison!(677, "oidvectorlt", OidVector Less OidVector),
    comparison!(681, "oidvectorgt", OidVector Greater OidVector),
    comparison!(678, "oidvectorle", OidVector LessOrEqual OidVector),
    comparison!(680, "oidvectorge", OidVector GreaterOrEqual OidVector),
    comparison!(679, "oidvectoreq", OidVector Equal OidVector),
    comparison!(655, "namelt", Name Less Name),
    comparison!(656, "namele", Name LessOrEqual Name),
    comparison!(657, "namegt", Name Greater Name),
    comparison!(658, "namege", Name GreaterOrEqual Name),
    comparison!(740, "text_lt", Text Less Text),
    comparison!(741, "text_le", Text LessOrEqual Text),
    comparison!(742, "text_gt", Text Greater Text),
    comparison!(743, "text_ge", Text GreaterOrEqual Text),
    comparison!(293, "float8eq", Float8 Equal Float8),
    comparison!(294, "float8ne", Float8 NotEqual Float8),
    comparison!(295, "float8lt", Float8 Less Float8),
    comparison!(296, "float8le", Float8 LessOrEqual Float8),
    comparison!(297, "float8gt", Float8 Greater Float8),
    comparison!(298, "float8ge", Float8 GreaterOrEqual Float8),
    comparison!(1062, "aclitemeq", AclItem Equal AclItem),
    comparison!(1048, "bpchareq", Bpchar Equal Bpchar, Unpadded, of_characters),
    comparison!(1053, "bpcharne", Bpchar NotEqual Bpchar, Unpadded, of_characters),
    comparison!(1049, "bpcharlt", Bpchar Less Bpchar, Unpadded, of_characters),
    comparison!(1050, "bpcharle", Bpchar LessOrEqual Bpchar, Unpadded, of_characters),
    comparison!(1051, "bpchargt", Bpchar Greater Bpchar, Unpadded, of_characters),
    comparison!(1052, "bpcharge", Bpchar GreaterOrEqual Bpchar, Unpadded, of_characters),
    comparison!(744, "array_eq", AnyArray Equal AnyArray, Default, of_arrays),
    comparison!(390, "array_ne", AnyArray NotEqual AnyArray, Default, of_arrays),
    comparison!(391, "array_lt", AnyArray Less AnyArray, Default, of_arrays),
    comparison!(392, "array_gt", AnyArray Greater AnyArray, Default, of_arrays),
    comparison!(393, "array_le", AnyArray LessOrEqual AnyArray, Default, of_arrays),
    comparison!(396, "array_ge", AnyArray GreaterOrEqual AnyArray, Default, of_arrays),
    comparison!(1086, "date_eq", Date Equal Date),
    comparison!(1091, "date_ne", Date NotEqual Date),
    comparison!(1087, "date_lt", Date Less Date),
    comparison!(1088, "date_le", Date LessOrEqual Date),
    comparison!(1089, "date_gt", Date Greater Date),
    comparison!(1090, "date_ge", Date GreaterOrEqual Date),
    comparison!(1145, "time_eq", Time Equal Time),
    comparison!(1106, "time_ne", Time NotEqual Time),
    comparison!(1102, "time_lt", Time Less Time),
    comparison!(1103, "time_le", Time LessOrEqual Time),
    comparison!(1104, "time_gt", Time Greater Time),
    comparison!(1105, "time_ge", Time GreaterOrEqual Time),
    comparison!(299, "float48eq", Float4 Equal Float8),
    comparison!(300, "float48ne", Float4 NotEqual Float8),
    comparison!(301, "float48lt", Float4 Less Float8),
    comparison!(303, "float48gt", Float4 Greater Float8),
    comparison!(302, "float48le", Float4 LessOrEqual Float8),
    comparison!(304, "float48ge", Float4 GreaterOrEqual Float8),
    comparison!(305, "float84eq", Float8 Equal Float4),
    comparison!(306, "float84ne", Float8 NotEqual Float4),
    comparison!(307, "float84lt", Float8 Less Float4),
    comparison!(309, "float84gt", Float8 Greater Float4),
    comparison!(308, "float84le", Float8 LessOrEqual Float4),
    comparison!(310, "float84ge", Float8 GreaterOrEqual Float4),
    comparison!(1152, "timestamptz_eq", TimestampTz Equal TimestampTz),
    comparison!(1153, "timestamptz_ne", TimestampTz NotEqual TimestampTz),
    comparison!(1154, "timestamptz_lt", TimestampTz Less TimestampTz),
    comparison!(1155, "timestamptz_le", TimestampTz LessOrEqual TimestampTz),
    comparison!(1157, "timestamptz_gt", TimestampTz Greater TimestampTz),
    comparison!(1156, "timestamptz_ge", TimestampTz GreaterOrEqual TimestampTz),
    comparison!(1162, "interval_eq", Interval Equal Interval),
    comparison!(1163, "interval_ne", Interval NotEqual Interval),
    comparison!(1164, "interval_lt", Interval Less Interval),
    comparison!(1165, "interval_le", Interval LessOrEqual Interval),
    comparison!(1167, "interval_gt", Interval Greater Interval),
    comparison!(1166, "interval_ge", Interval GreaterOrEqual Interval),
    comparison!(1352, "timetz_eq", TimeTz Equal TimeTz),
    comparison!(1353, "timetz_ne", TimeTz NotEqual TimeTz),
    comparison!(1354, "timetz_lt", TimeTz Less TimeTz),
    comparison!(1355, "timetz_le", TimeTz LessOrEqual TimeTz),
    comparison!(1357, "timetz_gt", TimeTz Greater TimeTz),
    comparison!(1356, "timetz_ge", TimeTz GreaterOrEqual TimeTz),
    comparison!(1691, "boolle", Bool LessOrEqual Bool),
    comparison!(1692, "boolge", Bool GreaterOrEqual Bool),
    comparison!(1718, "numeric_eq", Numeric Equal Numeric),
    comparison!(1719, "numeric_ne", Numeric NotEqual Numeric),
    comparison!(1722, "numeric_lt", Numeric Less Numeric),
    comparison!(1723, "numeric_le", Numeric LessOrEqual Numeric),
    comparison!(1720, "numeric_gt", Numeric Greater Numeric),
    comparison!(1721, "numeric_ge", Numeric GreaterOrEqual Numeric),
    comparison!(1850, "int28eq", Int2 Equal Int8),
    comparison!(1851, "int28ne", Int2 NotEqual Int8),
    comparison!(1852, "int28lt", Int2 Less Int8),
    comparison!(1853, "int28gt", Int2 Greater Int8),
    comparison!(1854, "int28le", Int2 LessOrEqual Int8),
    comparison!(1855, "int28ge", Int2 GreaterOrEqual Int8),
    comparison!(1856, "int82eq", Int8 Equal Int2),
    comparison!(1857, "int82ne", Int8 NotEqual Int2),
    comparison!(1858, "int82lt", Int8 Less Int2),
    comparison!(1859, "int82gt", Int8 Greater Int2),
    comparison!(1860, "int82le", Int8 LessOrEqual Int2),
    comparison!(1861, "int82ge", Int8 GreaterOrEqual Int2),
    comparison!(1948, "byteaeq", Bytea Equal Bytea),
    comparison!(1953, "byteane", Bytea NotEqual Bytea),
    comparison!(1949, "bytealt", Bytea Less Bytea),
    comparison!(1950, "byteale", Bytea LessOrEqual Bytea),
    comparison!(1951, "byteagt", Bytea Greater Bytea),
    comparison!(1952, "byteage", Bytea GreaterOrEqual Bytea),
    comparison!(2052, "timestamp_eq", Timestamp Equal Timestamp),
    comparison!(2053, "timestamp_ne", Timestamp NotEqual Timestamp),
    comparison!(2054, "timestamp_lt", Timestamp Less Timestamp),
    comparison!(2055, "timestamp_le", Timestamp LessOrEqual Timestamp),
    comparison!(2057, "timestamp_gt", Timestamp Greater Timestamp),
    comparison!(2056, "timestamp_ge", Timestamp GreaterOrEqual Timestamp),
    comparison!(2160, "text_pattern_lt", Text Less Text),
    comparison!(2161, "text_pattern_le", Text LessOrEqual Text),
    comparison!(2163, "text_pattern_ge", Text GreaterOrEqual Text),
    comparison!(2164, "text_pattern_gt", Text Greater Text),
    comparison!(2174, "bpchar_pattern_lt", Bpchar Less Bpchar, Unpadded, of_characters),
    comparison!(2175, "bpchar_pattern_le", Bpchar LessOrEqual Bpchar, Unpadded, of_characters),
    comparison!(2177, "bpchar_pattern_ge", Bpchar GreaterOrEqual Bpchar, Unpadded, of_characters),
    comparison!(2178, "bpchar_pattern_gt", Bpchar Greater Bpchar, Unpadded, of_characters),
    comparison!(2338, "date_lt_timestamp", Date Less Timestamp, Datetime, mixed),
    comparison!(2339, "date_le_timestamp", Date LessOrEqual Timestamp, Datetime, mixed),
    comparison!(2340, "date_eq_timestamp", Date Equal Timestamp, Datetime, mixed),
    comparison!(2342, "date_ge_timestamp", Date GreaterOrEqual Timestamp, Datetime, mixed),
    comparison!(2341, "date_gt_timestamp", Date Greater Timestamp, Datetime, mixed),
    comparison!(2343, "date_ne_timestamp", Date NotEqual Timestamp, Datetime, mixed),
    comparison!(2351, "date_lt_timestamptz", Date Less TimestampTz, Datetime, mixed).stable(),
    comparison!(2352, "date_le_timestamptz", Date LessOrEqual TimestampTz, Datetime, mixed).stable(),
    comparison!(2353, "date_eq_timestamptz", Date Equal TimestampTz, Datetime, mixed).stable(),
    comparison!(2355, "date_ge_timestamptz", Date GreaterOrEqual TimestampTz, Datetime, mixed).stable(),
    comparison!(2354, "date_gt_timestamptz", Date Greater TimestampTz, Datetime, mixed).stable(),
    comparison!(2356, "date_ne_timestamptz", Date NotEqual TimestampTz, Datetime, mixed).stable(),
    comparison!(2364, "timestamp_lt_date", Timestamp Less Date, Datetime, mixed),
    comparison!(2365, "timestamp_le_date", Timestamp LessOrEqual Date, Datetime, mixed),
    comparison!(2366, "timestamp_eq_date", Timestamp Equal Date, Datetime, mixed),
    comparison!(2368, "timestamp_ge_date", Timestamp GreaterOrEqual Date, Datetime, mixed),
    comparison!(2367, "timestamp_gt_date", Timestamp Greater Date, Datetime, mixed),
    comparison!(2369, "timestamp_ne_date", Timestamp NotEqual Date, Datetime, mixed),
    comparison!(2377, "timestamptz_lt_date", TimestampTz Less Date, Datetime, mixed).stable(),
    comparison!(2378, "timestamptz_le_date", TimestampTz LessOrEqual Date, Datetime, mixed).stable(),
    comparison!(2379, "timestamptz_eq_date", TimestampTz Equal Date, Datetime, mixed).stable(),
    comparison!(2381, "timestamptz_ge_date", TimestampTz GreaterOrEqual Date, Datetime, mixed).stable(),
    comparison!(2380, "timestamptz_gt_date", TimestampTz Greater Date, Datetime, mixed).stable(),
    comparison!(2382, "timestamptz_ne_date", TimestampTz NotEqual Date, Datetime, mixed).stable(),
    comparison!(2520, "timestamp_lt_timestamptz", Timestamp Less TimestampTz, Datetime, mixed).stable(),
    comparison!(2521, "timestamp_le_timestamptz", Timestamp LessOrEqual TimestampTz, Datetime, mixed).stable(),
    comparison!(2522, "timestamp_eq_timestamptz", Timestamp Equal TimestampTz, Datetime, mixed).stable(),
    comparison!(2524, "timestamp_ge_timestamptz", Timestamp GreaterOrEqual TimestampTz, Datetime, mixed).stable(),
    comparison!(2523, "timestamp_gt_timestamptz", Timestamp Greater TimestampTz, Datetime, mixed).stable(),
    comparison!(2525, "timestamp_ne_timestamptz", Timestamp NotEqual TimestampTz, Datetime, mixed).stable(),
    comparison!(2527, "timestamptz_lt_timestamp", TimestampTz Less Timestamp, Datetime, mixed).stable(),
    comparison!(2528, "timestamptz_le_timestamp", TimestampTz LessOrEqual Timestamp, Datetime, mixed).stable(),
    comparison!(2529, "timestamptz_eq_timestamp", TimestampTz Equal Timestamp, Datetime, mixed).stable(),
    comparison!(2531, "timestamptz_ge_timestamp", TimestampTz GreaterOrEqual Timestamp, Datetime, mixed).stable(),
    comparison!(2530, "timestamptz_gt_timestamp", TimestampTz Greater Timestamp, Datetime, mixed).stable(),
    comparison!(2532, "timestamptz_ne_timestamp", TimestampTz NotEqual Timestamp, Datetime, mixed).stable(),
    comparison!(2791, "tidlt", Tid Less Tid),
    comparison!(2790, "tidgt", Tid Greater Tid),
    comparison!(2793, "tidle", Tid LessOrEqual Tid),
    comparison!(2792, "tidge", Tid GreaterOrEqual Tid),
    comparison!(2956, "uuid_eq", Uuid Equal Uuid),
    comparison!(2959, "uuid_ne", Uuid NotEqual Uuid),
    comparison!(2954, "uuid_lt", Uuid Less Uuid),
    comparison!(2958, "uuid_gt", Uuid Greater Uuid),
    comparison!(2955, "uuid_le", Uuid LessOrEqual Uuid),
    comparison!(2957, "uuid_ge", Uuid GreaterOrEqual Uuid),
    comparison!(2981, "record_eq", Record Equal Record, Custom, of_records),
    comparison!(2982, "record_ne", Record NotEqual Record, Custom, of_records),
    comparison!(2983, "record_lt", Record Less Record, Custom, of_records),
    comparison!(2984, "record_gt", Record Greater Record, Custom, of_records),
    comparison!(2985, "record_le", Record LessOrEqual Record, Custom, of_records),
    comparison!(2986, "record_ge", Record GreaterOrEqual Record, Custom, of_records),
    comparison!(3181, "record_image_eq", Record Equal Record, Custom, of_records),
    comparison!(3182, "record_image_ne", Record NotEqual Record, Custom, of_records),
    comparison!(3183, "record_image_lt", Record Less Record, Custom, of_records),
    comparison!(3184, "record_image_gt", Record Greater Record, Custom, of_records),
    comparison!(3185, "record_image_le", Record LessOrEqual Record, Custom, of_records),
    comparison!(3186, "record_image_ge", Record GreaterOrEqual Record, Custom, of_records),
    comparison!(4043, "jsonb_eq", Jsonb Equal Jsonb),
    comparison!(4038, "jsonb_ne", Jsonb NotEqual Jsonb),
    comparison!(4039, "jsonb_lt", Jsonb Less Jsonb),
    comparison!(4040, "jsonb_gt", Jsonb Greater Jsonb),
    comparison!(4041, "jsonb_le", Jsonb LessOrEqual Jsonb),
    comparison!(4042, "jsonb_ge", Jsonb GreaterOrEqual Jsonb),
    comparison!(3308, "xidneq", Xid NotEqual Xid),
    f(3309, "xidneqint4", &[Xid, Int4], Bool, |_, a| xid_integer(a, Ordering::is_ne)),
    comparison!(5084, "xid8eq", Xid8 Equal Xid8),
    comparison!(5085, "xid8ne", Xid8 NotEqual Xid8),
    comparison!(5034, "xid8lt", Xid8 Less Xid8),
    comparison!(5035, "xid8gt", Xid8 Greater Xid8),
    comparison!(5036, "xid8le", Xid8 LessOrEqual Xid8),
    comparison!(5037, "xid8ge", Xid8 GreaterOrEqual Xid8),
]);
