//! Mistakes with data directories and backup directories.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};

use rotabase_tests::command::back_up;
use rotabase_tests::files::copy_directory;

use super::{Site, assert_fails, data_files, insert, rotations, stop};

#[test]
#[ignore = "slow"]
fn a_node_rejects_the_projections_of_a_longer_or_different_log() {
    let site = Site::new();
    stop(site.create("plan", &[]));
    copy_directory(&site.path("plan"), &site.path("copy"));
    let server = site.start("plan", &[]);
    insert(&server, 4);
    stop(server);

    for total in [1, 20] {
        insert(&site.start("copy", &[]), total);
        copy_directory(&site.path("plan/projections"), &site.path("copy/projections"));
        let error = site.try_start("copy", &[]).unwrap_err();
        assert!(error.contains("do not belong") && error.contains("rotabase rebuild"), "{error}");
        assert_fails(&site.run(&["verify", "--data", "copy"]), "copy/projections");

        site.run(&["rebuild", "--data", "copy"]).expect_success();
        assert_eq!(
            site.start("copy", &[]).run("SELECT count(*) FROM rotations;"),
            format!("{total}\n")
        );
    }
}

#[test]
fn only_the_operator_can_accept_a_changed_catalog() {
    let site = Site::new();
    let (server, file) = (site.create("plan", &[]), site.path("plan/catalog.json"));
    server.run("CREATE VIEW v AS SELECT 1234 AS n;");
    let older = fs::read_to_string(&file).unwrap();
    server.run("ALTER ROLE rotabase CONNECTION LIMIT 50;");
    drop(server);

    let assert_rejected = |problem| {
        let error = site.try_start("plan", &[]).unwrap_err();
        assert!(error.contains("catalog.json") && error.contains(problem), "{error}");
    };
    fs::remove_file(&file).unwrap();
    assert_rejected("missing");
    fs::write(&file, older.replace("1234", "1235")).unwrap();
    assert_rejected("checksum mismatch");
    fs::write(&file, &older).unwrap();
    assert_rejected("outdated");

    fs::write(&file, older.lines().filter(|it| !it.contains("checksum")).collect::<String>())
        .unwrap();
    for _ in 0..2 {
        assert_eq!(site.start("plan", &[]).run("TABLE v;"), "1234\n");
    }
    assert!(fs::read_to_string(&file).unwrap().contains("checksum"));
}

#[test]
fn a_backup_directory_is_intended_and_private() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    for mistake in ["s3:/bucket/plan", "s3:bucket", "s3//bucket", "~/backups"] {
        assert_fails(&site.run(&["backup", "--from", &server.conninfo(), "--to", mistake]), "./");
        assert!(!site.path(mistake).exists());
    }

    // A loop makes the entry unreadable for root too.
    let mount = site.path("mount");
    fs::create_dir(&mount).unwrap();
    symlink("lost+found", mount.join("lost+found")).unwrap();
    back_up(&server, &mount).expect_success();
    site.run(&["backup", "--to", "mount", "--verify", "--keep", "0"]).expect_success();

    fs::remove_file(mount.join("lost+found")).unwrap();
    let folder = data_files(&mount)[0].parent().unwrap().metadata().unwrap();
    assert_eq!(folder.permissions().mode() & 0o077, 0);
}

#[test]
fn a_half_deleted_generation_of_the_projections_does_not_stop_a_start() {
    let site = Site::new();
    let server = site.create("plan", &[]);
    assert_eq!(rotations(&server), 1);
    stop(server);

    let mut stores =
        fs::read_dir(site.path("plan/projections")).unwrap().map(|it| it.unwrap().path());
    let older = stores.find(|it| it.extension().is_some()).unwrap().with_extension("0");
    fs::create_dir(&older).unwrap();
    fs::write(older.join("CURRENT"), "MANIFEST-000005\n").unwrap();

    let server = site.start("plan", &[]);
    assert_eq!(rotations(&server), 1);
    assert!(!server.log().contains("rebuilding"), "{}", server.log());
}

#[test]
fn a_node_does_not_start_after_an_interrupted_restore_or_recovery() {
    let site = Site::new();
    fs::create_dir_all(site.path("restored/restoring")).unwrap();
    assert!(site.try_start("restored", &[]).is_err_and(|it| it.contains("restore` again")));

    stop(site.create("plan", &[]));
    fs::write(site.path("plan/RECOVERING"), "").unwrap();

    assert!(site.try_start("plan", &[]).is_err_and(|it| it.contains("was interrupted")));
    site.run(&["recover", "--yes", "--data", "plan"]).expect_success();
    assert_eq!(rotations(&site.start("plan", &[])), 1);
}
