//! Dictionary-encoded columns. A row stores a *code*: the position of its value in a sorted dictionary. Null has the
//! highest code.

use std::ops::Range;

use rotabase_values::Datum;

use crate::layout::column::{CODE_BYTES_MAX, Column, Values, code, index};

/// A non-null value as an integer. The values of one column type keep their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scalar(u128);

impl Scalar {
    /// Converts a value. Returns `None` for null and for types that no packed column has.
    pub fn of(value: &Datum) -> Option<Self> {
        Some(match value {
            Datum::Bool(value) => i32::from(*value).scalar(),
            Datum::Int2(value) => i64::from(*value).scalar(),
            Datum::Int4(value) | Datum::Date(value) => value.scalar(),
            Datum::Int8(value) | Datum::TimestampTz(value) => value.scalar(),
            Datum::Uuid(value) => value.as_u128().scalar(),
            Datum::Text(text) => match code(text) {
                Some(code) => code.scalar(),
                None => {
                    // Stored texts are even numbers. A longer text sorts directly after its prefix.
                    let mut prefix = [0; CODE_BYTES_MAX];
                    prefix.iter_mut().zip(text.bytes()).for_each(|(to, byte)| *to = byte);
                    Self(u32::from_be_bytes(prefix).scalar().0 + 1)
                }
            },
            _ => return None,
        })
    }
}

/// The element type of a dictionary.
trait Value: Copy + Ord + Default {
    fn slice(values: &Values) -> &[Self];
    fn wrap(values: Vec<Self>) -> Values;
    fn scalar(self) -> Scalar;
}

macro_rules! value {
    ($type:ty, $variant:ident, $number:expr) => {
        impl Value for $type {
            fn slice(values: &Values) -> &[Self] {
                match values {
                    Values::$variant(values) => values,
                    _ => unreachable!("all segments of a table have the same column types"),
                }
            }

            fn wrap(values: Vec<Self>) -> Values {
                Values::$variant(values)
            }

            #[inline]
            fn scalar(self) -> Scalar {
                Scalar($number(self))
            }
        }
    };
}

value!(i32, Int4, |value| i64::from(value).scalar().0);
value!(i64, Int8, |value: i64| u128::from(value.abs_diff(i64::MIN)));
value!(u128, Uuid, std::convert::identity);
value!(u32, Code, |value| u128::from(value) << 1);

/// Evaluates `$body` with `$slice` bound to the typed values of a column.
macro_rules! with_values {
    ($column:expr, |$slice:ident| $body:expr) => {
        match &$column.values {
            Values::Int4($slice) => $body,
            Values::Int8($slice) => $body,
            Values::Uuid($slice) => $body,
            Values::Code($slice) => $body,
            _ => unreachable!("stored columns have fixed widths"),
        }
    };
}

/// Evaluates `$body` with `$code` bound to a function from row number to code, so that loops are specialised by width.
macro_rules! with_codes {
    ($column:expr, |$code:ident| $body:expr) => {
        match &$column.codes {
            Codes::Zero => {
                let $code = |_: u32| 0_u32;
                $body
            }
            Codes::RowNumber => {
                let $code = |row: u32| row;
                $body
            }
            Codes::Byte(codes) => {
                let $code = |row: u32| u32::from(codes[index(row)]);
                $body
            }
            Codes::Short(codes) => {
                let $code = |row: u32| u32::from(codes[index(row)]);
                $body
            }
            Codes::Word(codes) => {
                let $code = |row: u32| codes[index(row)];
                $body
            }
        }
    };
}

/// The code of each row, in the narrowest representation.
#[derive(Debug)]
enum Codes {
    /// All rows have the same value.
    Zero,
    /// The values ascend strictly, as those of the key do.
    RowNumber,
    Byte(Vec<u8>),
    Short(Vec<u16>),
    Word(Vec<u32>),
}

/// One column of a segment.
#[derive(Debug)]
pub struct PackedColumn {
    /// The distinct values in ascending order, followed by null if a row is null.
    dictionary: Column,
    /// The number of non-null values in the dictionary.
    distinct: u32,
    codes: Codes,
    /// For each code, the number of rows with a lower code, followed by the number of rows. Empty for
    /// [`Codes::RowNumber`].
    starts: Vec<u32>,
}

/// Consecutive rows of one input of a merge.
#[derive(Clone, Debug)]
pub(super) struct Run {
    /// The position in the list of inputs.
    pub(super) input: usize,
    pub(super) rows: Range<u32>,
}

/// Converts a row count or position to a row number.
#[inline]
pub(super) fn number(count: usize) -> u32 {
    u32::try_from(count).expect("memory runs out before a table has 2^32 rows")
}

impl PackedColumn {
    /// Encodes a column with fixed-width values.
    pub(super) fn new(column: &Column) -> Self {
        with_values!(column, |values| Self::encode(column, values))
    }

    /// Wraps a column whose values ascend strictly.
    pub(super) fn ascending(dictionary: Column) -> Self {
        let distinct = number(dictionary.len());
        Self { dictionary, distinct, codes: Codes::RowNumber, starts: Vec::new() }
    }

    fn encode<T: Value>(column: &Column, values: &[T]) -> Self {
        let present = values.iter().enumerate().filter(|(row, _)| !column.is_null(*row));
        let mut distinct: Vec<T> = present.map(|(_, value)| *value).collect();
        distinct.dedup();
        distinct.sort_unstable();
        distinct.dedup();
        let null = number(distinct.len());
        let mut last = 0;
        let code = |(row, value): (usize, &T)| {
            if column.is_null(row) {
                return null;
            }
            if distinct[last] != *value {
                last = distinct.partition_point(|it| it < value);
            }
            number(last)
        };
        let codes = values.iter().enumerate().map(code).collect();
        Self::of_codes(column, distinct, codes)
    }

    /// Creates a column of the same kind as `like`. A code beyond `values` represents null.
    fn of_codes<T: Value>(like: &Column, mut values: Vec<T>, codes: Vec<u32>) -> Self {
        fn narrow<T: TryFrom<u32> + Default>(codes: &[u32]) -> Vec<T> {
            codes.iter().map(|code| T::try_from(*code).unwrap_or_default()).collect()
        }
        let distinct = values.len();
        let mut starts = vec![0_u32; distinct + 2];
        for run in codes.chunk_by(|left, right| left == right) {
            starts[index(run[0]) + 1] += number(run.len());
        }
        let mut nulls = None;
        if starts[distinct + 1] == 0 {
            starts.pop();
        } else {
            values.push(T::default());
            nulls = Some((0..=distinct).map(|code| code == distinct).collect());
        }
        for code in 1..starts.len() {
            starts[code] += starts[code - 1];
        }
        values.shrink_to_fit();
        let codes = match values.len() {
            0..=1 => Codes::Zero,
            2..=0x100 => Codes::Byte(narrow(&codes)),
            0x101..=0x1_0000 => Codes::Short(narrow(&codes)),
            _ => Codes::Word(codes),
        };
        let dictionary = Column { kind: like.kind, values: T::wrap(values), nulls };
        Self { dictionary, distinct: number(distinct), codes, starts }
    }

    /// Concatenates runs of rows from `inputs`, which must not be empty. The new dictionary has only the values in use.
    pub(super) fn merge(inputs: &[&Self], runs: &[Run]) -> Self {
        with_values!(inputs[0].dictionary, |values| Self::merge_like(values, inputs, runs))
    }

    fn merge_like<T: Value>(_: &[T], inputs: &[&Self], runs: &[Run]) -> Self {
        let mut used: Vec<Vec<bool>> =
            inputs.iter().map(|input| vec![false; input.dictionary.len()]).collect();
        for run in runs {
            let used = &mut used[run.input];
            with_codes!(inputs[run.input], |code| for row in run.rows.clone() {
                used[index(code(row))] = true;
            });
        }

        let mut values: Vec<T> = Vec::new();
        for (input, used) in inputs.iter().zip(&used) {
            let own = input.values::<T>().iter().zip(used);
            values.extend(own.filter(|(_, used)| **used).map(|(value, _)| *value));
        }
        // The stable sort merges the sorted dictionaries instead of sorting them again.
        values.sort();
        values.dedup();

        let recode = |input: &&Self| {
            let mut at = 0;
            let position = |value: &T| {
                at += gallop(&values[at..], |it| it < value);
                number(at)
            };
            let codes = input.values::<T>().iter().map(position);
            codes.chain([number(values.len())]).collect::<Vec<u32>>()
        };
        let recoded: Vec<Vec<u32>> = inputs.iter().map(recode).collect();

        let mut codes = Vec::with_capacity(runs.iter().map(|run| run.rows.len()).sum());
        for run in runs {
            let recoded = &recoded[run.input];
            with_codes!(inputs[run.input], |code| {
                codes.extend(run.rows.clone().map(|row| recoded[index(code(row))]));
            });
        }
        Self::of_codes(&inputs[0].dictionary, values, codes)
    }

    /// Returns the non-null values of the dictionary.
    fn values<T: Value>(&self) -> &[T] {
        &T::slice(&self.dictionary.values)[..index(self.distinct)]
    }

    /// Returns the values of a key column.
    pub(super) fn keys(&self) -> &[u128] {
        self.values()
    }

    /// Returns the memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        let codes = match &self.codes {
            Codes::Zero | Codes::RowNumber => 0,
            Codes::Byte(codes) => size_of_val(&**codes),
            Codes::Short(codes) => size_of_val(&**codes),
            Codes::Word(codes) => size_of_val(&**codes),
        };
        codes + self.dictionary.bytes() + size_of_val(&*self.starts)
    }

    /// Returns the number of codes, including that of null if a row is null.
    #[inline]
    pub(crate) fn cardinality(&self) -> u32 {
        self.distinct + u32::from(self.has_nulls())
    }

    /// Returns the code of null, which is also the number of other codes.
    #[inline]
    pub fn null_code(&self) -> u32 {
        self.distinct
    }

    #[inline]
    pub(super) fn has_nulls(&self) -> bool {
        self.dictionary.nulls.is_some()
    }

    /// Returns the code of `value` as a range. If no row has the value, the range is empty and starts at the next code.
    pub(super) fn codes_of(&self, value: Scalar) -> Range<u32> {
        with_values!(self.dictionary, |values| {
            let values = &values[..index(self.distinct)];
            let start = values.partition_point(|it| it.scalar() < value);
            let found = values.get(start).is_some_and(|it| it.scalar() == value);
            number(start)..number(start + usize::from(found))
        })
    }

    /// Returns the positions that the rows with these codes have when all rows are sorted by this column.
    #[inline]
    pub(super) fn positions(&self, codes: &Range<u32>) -> Range<u32> {
        match self.codes {
            Codes::RowNumber => codes.clone(),
            _ => self.starts[index(codes.start)]..self.starts[index(codes.end)],
        }
    }

    /// Returns the code of a row.
    #[inline]
    pub fn code(&self, row: u32) -> u32 {
        with_codes!(self, |code| code(row))
    }

    /// Returns the value of a row.
    #[inline]
    pub fn datum(&self, row: u32) -> Datum {
        self.dictionary.datum(index(self.code(row)))
    }

    /// Returns the value of a row for comparisons between segments, or `None` if it is null.
    pub(super) fn scalar(&self, row: u32) -> Option<Scalar> {
        let code = self.code(row);
        (code < self.distinct)
            .then(|| with_values!(self.dictionary, |values| values[index(code)].scalar()))
    }

    /// Decodes the given rows.
    pub(super) fn decode(&self, rows: &[u32]) -> Column {
        fn of<T: Value>(values: &[T], rows: &[u32], code: impl Fn(u32) -> u32) -> Values {
            T::wrap(rows.iter().map(|row| values[index(code(*row))]).collect())
        }
        with_codes!(self, |code| {
            let values = with_values!(self.dictionary, |values| of(values, rows, code));
            let is_null = |row: &u32| code(*row) == self.distinct;
            let nulls = self.has_nulls().then(|| rows.iter().map(is_null).collect());
            Column { kind: self.dictionary.kind, values, nulls }
        })
    }

    /// Shifts each key left by `bits`, and stores `rank` of the corresponding row's code in those bits.
    pub(super) fn append_ranks(
        &self,
        rows: &[u32],
        keys: &mut [u64],
        bits: u32,
        rank: impl Fn(u32) -> u32,
    ) {
        with_codes!(self, |code| for (key, row) in keys.iter_mut().zip(rows) {
            *key = *key << bits | u64::from(rank(code(*row)));
        });
    }

    /// Sorts all rows of the segment by this column. Equal rows keep their order in `rows`.
    pub(super) fn sort(&self, rows: impl ExactSizeIterator<Item = u32>) -> Vec<u32> {
        let mut sorted = vec![0; rows.len()];
        let mut next = self.starts.clone();
        with_codes!(self, |code| for row in rows {
            let position = &mut next[index(code(row))];
            sorted[index(*position)] = row;
            *position += 1;
        });
        sorted
    }

    /// Keeps the rows whose code lies in one of the ascending `ranges`.
    pub(super) fn retain(&self, ranges: &[Range<u32>], rows: &mut Vec<u32>) {
        if let [range] = ranges {
            let start = range.start;
            let width = range.end - range.start;
            with_codes!(self, |code| compact(rows, |row| code(row).wrapping_sub(start) < width));
        } else if index(self.cardinality()) <= rows.len() * 16 {
            let mut wanted = vec![false; index(self.cardinality())];
            for range in ranges {
                wanted[index(range.start)..index(range.end)].fill(true);
            }
            with_codes!(self, |code| compact(rows, |row| wanted[index(code(row))]));
        } else {
            rows.retain(|row| contains(ranges, self.code(*row)));
        }
    }

    /// Appends the rows in `rows` whose code lies in the non-empty range `wanted`.
    pub(super) fn select(&self, rows: Range<u32>, wanted: &Range<u32>, out: &mut Vec<u32>) {
        let within = index(rows.start)..index(rows.end);
        match &self.codes {
            Codes::Byte(codes) => select(&codes[within], rows.start, wanted, out),
            Codes::Short(codes) => select(&codes[within], rows.start, wanted, out),
            Codes::Word(codes) => select(&codes[within], rows.start, wanted, out),
            Codes::Zero | Codes::RowNumber => {
                out.extend(rows.filter(|row| wanted.contains(&self.code(*row))));
            }
        }
    }
}

/// Returns whether one of the ascending `ranges` contains `code`.
#[inline]
pub(super) fn contains(ranges: &[Range<u32>], code: u32) -> bool {
    ranges.get(ranges.partition_point(|it| it.end <= code)).is_some_and(|it| it.start <= code)
}

/// Like `partition_point`, in time logarithmic in the result.
pub fn gallop<T>(values: &[T], is_before: impl Fn(&T) -> bool) -> usize {
    let mut end = 1;
    while end < values.len() && is_before(&values[end - 1]) {
        end *= 2;
    }
    let start = end / 2;
    start + values[start..end.min(values.len())].partition_point(is_before)
}

/// Like `Vec::retain`, without a branch that depends on the row.
#[inline]
pub(super) fn compact(rows: &mut Vec<u32>, keep: impl Fn(u32) -> bool) {
    let mut kept = 0;
    for at in 0..rows.len() {
        let row = rows[at];
        rows[kept] = row;
        kept += usize::from(keep(row));
    }
    rows.truncate(kept);
}

/// Implements [`PackedColumn::select`]. `first` is the row number of `codes[0]`.
fn select<T: Copy + Ord + TryFrom<u32>>(
    codes: &[T],
    first: u32,
    wanted: &Range<u32>,
    out: &mut Vec<u32>,
) {
    const BLOCK: usize = 32;
    let (Ok(low), Ok(high)) = (T::try_from(wanted.start), T::try_from(wanted.end - 1)) else {
        unreachable!("the codes of a column fit its width")
    };
    let hit = |code: &T| u8::from(low <= *code) & u8::from(*code <= high);
    let (blocks, rest) = codes.as_chunks::<BLOCK>();
    let mut start = first;
    for block in blocks {
        // This test compiles to vector instructions, and skips most blocks of a selective condition.
        if block.iter().fold(0, |any, code| any | hit(code)) != 0 {
            let mut found = [0; BLOCK];
            let mut count = 0_usize;
            for (code, offset) in block.iter().zip(0_u32..) {
                found[count % BLOCK] = start.wrapping_add(offset);
                count += usize::from(hit(code));
            }
            out.extend_from_slice(&found[..count]);
        }
        start += number(BLOCK);
    }
    out.extend(rest.iter().zip(start..).filter(|(code, _)| hit(code) != 0).map(|(_, row)| row));
}
