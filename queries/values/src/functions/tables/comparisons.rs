//! The comparison operators and their functions, from one row for each pair of types.

use std::sync::LazyLock;

use super::operators::Operator;
use crate::PgType::{self, *};
use crate::compare::Comparison::{self, *};

/// A comparison operator, with the properties of its function that `pg_operator` lacks.
pub(crate) struct ComparisonRow {
    pub(crate) operator: Operator,
    pub(crate) comparison: Comparison,
    pub(crate) function_oid: u32,
    pub(crate) arguments: &'static [PgType; 2],
}

/// The operators of all [`PAIRS`].
pub(crate) static ROWS: LazyLock<Vec<ComparisonRow>> =
    LazyLock::new(|| PAIRS.iter().flat_map(TypePair::rows).collect());

/// The comparisons in the order of a pair's OIDs, each with its symbol, its abbreviation and its negator.
const COLUMNS: [(Comparison, &str, &str, Comparison); 6] = [
    (Equal, "=", "eq", NotEqual),
    (NotEqual, "<>", "ne", Equal),
    (Less, "<", "lt", GreaterOrEqual),
    (LessOrEqual, "<=", "le", Greater),
    (Greater, ">", "gt", LessOrEqual),
    (GreaterOrEqual, ">=", "ge", Less),
];

/// The comparisons of two types. The OID of a comparison that the types lack is 0.
struct TypePair {
    types: [PgType; 2],
    /// The name of the operators, with `{}` for the symbol.
    operator_name: &'static str,
    operator_oids: [u32; 6],
    /// The name of the functions, with `{}` for the abbreviation.
    function_name: &'static str,
    function_oids: [u32; 6],
}

impl TypePair {
    fn operator_oid(&self, comparison: Comparison) -> u32 {
        let column = COLUMNS.iter().position(|it| it.0 == comparison);
        column.map_or(0, |column| self.operator_oids[column])
    }

    fn rows(&'static self) -> impl Iterator<Item = ComparisonRow> {
        let [left, right] = self.types;
        let swapped = if left == right {
            Some(self)
        } else {
            PAIRS.iter().find(|it| it.types == [right, left])
        };
        let columns = COLUMNS.into_iter().zip(self.function_oids).filter(|(_, oid)| *oid != 0);
        columns.map(move |((comparison, symbol, abbreviation, negator), function_oid)| {
            let operator = Operator {
                oid: self.operator_oid(comparison),
                name: self.operator_name.replace("{}", symbol).leak(),
                left: Some(left),
                right,
                result: Bool,
                function: self.function_name.replace("{}", abbreviation).leak(),
                commutator: swapped.map_or(0, |it| it.operator_oid(comparison.commuted())),
                negator: self.operator_oid(negator),
            };
            ComparisonRow { operator, comparison, function_oid, arguments: &self.types }
        })
    }
}

const fn pair(
    types: [PgType; 2],
    operator_name: &'static str,
    operator_oids: [u32; 6],
    function_name: &'static str,
    function_oids: [u32; 6],
) -> TypePair {
    TypePair { types, operator_name, operator_oids, function_name, function_oids }
}

/// The OIDs are those of `=`, `<>`, `<`, `<=`, `>` and `>=`. The operators of `xid`, `inet` and `pg_lsn` are listed in
/// [`super::operators`].
#[rustfmt::skip]
static PAIRS: &[TypePair] = &[
    pair([Bool, Bool], "{}", [91, 85, 58, 1694, 59, 1695], "bool{}", [60, 84, 56, 1691, 57, 1692]),
    pair([Int2, Int2], "{}", [94, 519, 95, 522, 520, 524], "int2{}", [63, 145, 64, 148, 146, 151]),
    pair([Int2, Int4], "{}", [532, 538, 534, 540, 536, 542], "int24{}", [158, 164, 160, 166, 162, 168]),
    pair([Int2, Int8], "{}", [1862, 1863, 1864, 1866, 1865, 1867], "int28{}", [1850, 1851, 1852, 1854, 1853, 1855]),
    pair([Int4, Int2], "{}", [533, 539, 535, 541, 537, 543], "int42{}", [159, 165, 161, 167, 163, 169]),
    pair([Int4, Int4], "{}", [96, 518, 97, 523, 521, 525], "int4{}", [65, 144, 66, 149, 147, 150]),
    pair([Int4, Int8], "{}", [15, 36, 37, 80, 76, 82], "int48{}", [852, 853, 854, 856, 855, 857]),
    pair([Int8, Int2], "{}", [1868, 1869, 1870, 1872, 1871, 1873], "int82{}", [1856, 1857, 1858, 1860, 1859, 1861]),
    pair([Int8, Int4], "{}", [416, 417, 418, 420, 419, 430], "int84{}", [474, 475, 476, 478, 477, 479]),
    pair([Int8, Int8], "{}", [410, 411, 412, 414, 413, 415], "int8{}", [467, 468, 469, 471, 470, 472]),
    pair([Float4, Float4], "{}", [620, 621, 622, 624, 623, 625], "float4{}", [287, 288, 289, 290, 291, 292]),
    pair([Float4, Float8], "{}", [1120, 1121, 1122, 1124, 1123, 1125], "float48{}", [299, 300, 301, 302, 303, 304]),
    pair([Float8, Float4], "{}", [1130, 1131, 1132, 1134, 1133, 1135], "float84{}", [305, 306, 307, 308, 309, 310]),
    pair([Float8, Float8], "{}", [670, 671, 672, 673, 674, 675], "float8{}", [293, 294, 295, 296, 297, 298]),
    pair([Numeric, Numeric], "{}", [1752, 1753, 1754, 1755, 1756, 1757], "numeric_{}", [1718, 1719, 1722, 1723, 1720, 1721]),
    pair([Char, Char], "{}", [92, 630, 631, 632, 633, 634], "char{}", [61, 70, 1246, 72, 73, 74]),
    pair([Name, Name], "{}", [93, 643, 660, 661, 662, 663], "name{}", [62, 659, 655, 656, 657, 658]),
    pair([Name, Text], "{}", [254, 259, 255, 256, 258, 257], "name{}text", [240, 245, 241, 242, 244, 243]),
    pair([Text, Name], "{}", [260, 265, 261, 262, 264, 263], "text{}name", [247, 252, 248, 249, 251, 250]),
    pair([Text, Text], "{}", [98, 531, 0, 0, 0, 0], "text{}", [67, 157, 0, 0, 0, 0]),
    pair([Text, Text], "{}", [0, 0, 664, 665, 666, 667], "text_{}", [0, 0, 740, 741, 742, 743]),
    pair([Text, Text], "~{}~", [0, 0, 2314, 2315, 2318, 2317], "text_pattern_{}", [0, 0, 2160, 2161, 2164, 2163]),
    pair([Bpchar, Bpchar], "{}", [1054, 1057, 1058, 1059, 1060, 1061], "bpchar{}", [1048, 1053, 1049, 1050, 1051, 1052]),
    pair([Bpchar, Bpchar], "~{}~", [0, 0, 2326, 2327, 2330, 2329], "bpchar_pattern_{}", [0, 0, 2174, 2175, 2178, 2177]),
    pair([Bytea, Bytea], "{}", [1955, 1956, 1957, 1958, 1959, 1960], "bytea{}", [1948, 1953, 1949, 1950, 1951, 1952]),
    pair([Date, Date], "{}", [1093, 1094, 1095, 1096, 1097, 1098], "date_{}", [1086, 1091, 1087, 1088, 1089, 1090]),
    pair([Date, Timestamp], "{}", [2347, 2350, 2345, 2346, 2349, 2348], "date_{}_timestamp", [2340, 2343, 2338, 2339, 2341, 2342]),
    pair([Date, TimestampTz], "{}", [2360, 2363, 2358, 2359, 2362, 2361], "date_{}_timestamptz", [2353, 2356, 2351, 2352, 2354, 2355]),
    pair([Time, Time], "{}", [1108, 1109, 1110, 1111, 1112, 1113], "time_{}", [1145, 1106, 1102, 1103, 1104, 1105]),
    pair([TimeTz, TimeTz], "{}", [1550, 1551, 1552, 1553, 1554, 1555], "timetz_{}", [1352, 1353, 1354, 1355, 1357, 1356]),
    pair([Timestamp, Date], "{}", [2373, 2376, 2371, 2372, 2375, 2374], "timestamp_{}_date", [2366, 2369, 2364, 2365, 2367, 2368]),
    pair([Timestamp, Timestamp], "{}", [2060, 2061, 2062, 2063, 2064, 2065], "timestamp_{}", [2052, 2053, 2054, 2055, 2057, 2056]),
    pair([Timestamp, TimestampTz], "{}", [2536, 2539, 2534, 2535, 2538, 2537], "timestamp_{}_timestamptz", [2522, 2525, 2520, 2521, 2523, 2524]),
    pair([TimestampTz, Date], "{}", [2386, 2389, 2384, 2385, 2388, 2387], "timestamptz_{}_date", [2379, 2382, 2377, 2378, 2380, 2381]),
    pair([TimestampTz, Timestamp], "{}", [2542, 2545, 2540, 2541, 2544, 2543], "timestamptz_{}_timestamp", [2529, 2532, 2527, 2528, 2530, 2531]),
    pair([TimestampTz, TimestampTz], "{}", [1320, 1321, 1322, 1323, 1324, 1325], "timestamptz_{}", [1152, 1153, 1154, 1155, 1157, 1156]),
    pair([Interval, Interval], "{}", [1330, 1331, 1332, 1333, 1334, 1335], "interval_{}", [1162, 1163, 1164, 1165, 1167, 1166]),
    pair([Uuid, Uuid], "{}", [2972, 2973, 2974, 2976, 2975, 2977], "uuid_{}", [2956, 2959, 2954, 2955, 2958, 2957]),
    pair([Jsonb, Jsonb], "{}", [3240, 3241, 3242, 3244, 3243, 3245], "jsonb_{}", [4043, 4038, 4039, 4041, 4040, 4042]),
    pair([Oid, Oid], "{}", [607, 608, 609, 611, 610, 612], "oid{}", [184, 185, 716, 717, 1638, 1639]),
    pair([OidVector, OidVector], "{}", [649, 644, 645, 647, 646, 648], "oidvector{}", [679, 619, 677, 678, 681, 680]),
    pair([Tid, Tid], "{}", [387, 402, 2799, 2801, 2800, 2802], "tid{}", [1292, 1265, 2791, 2793, 2790, 2792]),
    pair([Cid, Cid], "{}", [385, 0, 0, 0, 0, 0], "cid{}", [69, 0, 0, 0, 0, 0]),
    pair([Xid8, Xid8], "{}", [5068, 5072, 5073, 5075, 5074, 5076], "xid8{}", [5084, 5085, 5034, 5036, 5035, 5037]),
    pair([AclItem, AclItem], "{}", [974, 0, 0, 0, 0, 0], "aclitem{}", [1062, 0, 0, 0, 0, 0]),
    pair([AnyArray, AnyArray], "{}", [1070, 1071, 1072, 1074, 1073, 1075], "array_{}", [744, 390, 391, 393, 392, 396]),
    pair([Record, Record], "{}", [2988, 2989, 2990, 2992, 2991, 2993], "record_{}", [2981, 2982, 2983, 2985, 2984, 2986]),
    pair([Record, Record], "*{}", [3188, 3189, 3190, 3192, 3191, 3193], "record_image_{}", [3181, 3182, 3183, 3185, 3184, 3186]),
];
