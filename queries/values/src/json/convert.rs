//! Converts Rust's scalars to [`Jsonb`], and compares them with it.

use smol_str::ToSmolStr as _;

use super::{Jsonb, Number};

macro_rules! integers {
    ($($integer:ty)*) => {$(
        impl From<$integer> for Jsonb {
            fn from(value: $integer) -> Self {
                Self::Number(Number(value.to_smolstr()))
            }
        }

        impl PartialEq<$integer> for Jsonb {
            fn eq(&self, other: &$integer) -> bool {
                self.as_number().is_some_and(|it| it.as_str().parse::<$integer>() == Ok(*other))
            }
        }
    )*};
}

integers!(i8 i16 i32 i64 isize u8 u16 u32 u64 usize);

impl From<bool> for Jsonb {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<String> for Jsonb {
    fn from(value: String) -> Self {
        Self::String(value)
    }
}

impl From<&str> for Jsonb {
    fn from(value: &str) -> Self {
        Self::String(value.to_owned())
    }
}

impl PartialEq<bool> for Jsonb {
    fn eq(&self, other: &bool) -> bool {
        self.as_bool() == Some(*other)
    }
}

impl PartialEq<str> for Jsonb {
    fn eq(&self, other: &str) -> bool {
        self.as_str() == Some(other)
    }
}

impl PartialEq<&str> for Jsonb {
    fn eq(&self, other: &&str) -> bool {
        self.as_str() == Some(*other)
    }
}

impl PartialEq<String> for Jsonb {
    fn eq(&self, other: &String) -> bool {
        self.as_str() == Some(other.as_str())
    }
}
