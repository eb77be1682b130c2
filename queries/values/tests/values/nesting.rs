//! A deeply nested binary value is an error, and does not overflow the stack.

use rotabase_values::binary::recode;
use rotabase_values::context::Meter;
use rotabase_values::error::SqlState;
use rotabase_values::{Encoding, PgType};

/// Returns an empty record within `depth` others. Each contains the next one directly, or in an array.
fn nested_record(depth: u32, has_arrays: bool) -> Vec<u8> {
    let (record, array) = (PgType::Record.oid(), PgType::RecordArray.oid());
    let level = |below: u32| {
        if has_arrays {
            vec![1, array, 36 * below + 28, 1, 0, record, 1, 1, 36 * below + 4]
        } else {
            vec![1, record, 12 * below + 4]
        }
    };
    (0..depth).rev().flat_map(level).chain([0]).flat_map(u32::to_be_bytes).collect()
}

#[test]
fn nesting_of_binary_records_is_limited_in_arrays_and_in_every_encoding() {
    // The thread has the server's stack. Without optimisation, even the permitted depth exceeds that of a test.
    let thread = std::thread::Builder::new().stack_size(64 << 20);
    thread.spawn(check_limit_of_nesting).unwrap().join().unwrap();
}

fn check_limit_of_nesting() {
    for encoding in ["utf8", "latin1"].map(|name| Encoding::find(name).unwrap()) {
        for has_arrays in [false, true] {
            let read = |depth| {
                let bytes = nested_record(depth, has_arrays);
                recode::read_metered(PgType::Record, &bytes, encoding, &mut Meter::unlimited())
            };
            assert!(read(64).is_ok());
            for depth in [65, 100_000] {
                assert_eq!(
                    read(depth).err().map(|it| it.state),
                    Some(SqlState::STATEMENT_TOO_COMPLEX)
                );
            }
        }
    }
}
