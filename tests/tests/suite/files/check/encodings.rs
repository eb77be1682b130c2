//! Tests that `rotabase check` decodes every text file before it recognises, orders and reads it.

use rotabase_tests::files::in_repository;

use super::Folder;

#[test]
fn files_in_utf16_give_the_same_report() {
    let folder = Folder::new();
    let ssim = std::fs::read_to_string(in_repository(super::SAMPLE[0])).unwrap();
    let rule = "CREATE VIEW checked AS SELECT 'Łódź' AS name";
    let files = [("a.ssim", &*ssim), ("z.csv", "Airport,MGT\nMUC,45\n"), ("rules.sql", rule)];
    let arguments = "legs.csv a.ssim z.csv --rules rules.sql";
    for (name, text) in files {
        folder.write(name, text);
    }
    let expected = folder.check(arguments, 1).out;

    for (name, text) in files {
        let units = [0xfeff].into_iter().chain(text.encode_utf16());
        let bytes: Vec<u8> = units.flat_map(u16::to_le_bytes).collect();
        std::fs::write(folder.path(name), bytes).unwrap();
    }
    assert_eq!(folder.check(arguments, 1).out, expected);
}

#[test]
fn invalid_bytes_name_the_line_and_the_flag() {
    let folder = Folder::new();
    std::fs::write(folder.path("names.csv"), b"Rotation\nA\n\xa3\xf3d\x9f\n").unwrap();

    let err = folder.check("legs.csv names.csv", 2).err;
    assert!(err.contains("line 3") && err.contains("--encoding"), "{err}");
    folder.check("legs.csv names.csv --encoding win1250", 0);
}
