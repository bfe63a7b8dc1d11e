//! Tests that a backup is either complete or rejected.

use super::*;
use crate::Cluster;
use crate::integrity::record_hasher::RecordHasher;
use crate::tests::{settings, user};
use quorumscale_state::ReplicaId;
use quorumscale_util::sensitive::Sensitive;
use std::io::Write;
use std::path::Path;

pub fn key(byte: u8) -> EncryptionKey {
    EncryptionKey::Key(Sensitive::new([byte; 32]))
}

fn passphrase(text: &str) -> EncryptionKey {
    EncryptionKey::Passphrase(Sensitive::new(text.into()))
}

/// Saves a backup of a cluster with this number of users.
pub async fn save(path: &Path, encryption_key: EncryptionKey, users: usize) -> (Cluster, Contents) {
    let cluster = Cluster::in_memory(settings());
    for n in 0..users {
        cluster.write(user(&format!("user{n}"))).await.unwrap();
    }
    let mut parts = cluster.backup(cluster.view()).unwrap();
    let mut writer = BackupWriter::begin(path, encryption_key).unwrap();
    while let Some(part) = parts.recv().await {
        writer.write_all(&part.unwrap()).unwrap();
    }
    let contents = writer.finish().unwrap();
    (cluster, contents)
}

#[tokio::test]
async fn backup_replaces_an_earlier_backup_but_not_an_export() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("backup");
    for byte in [1, 1, 2] {
        save(&path, key(byte), 1).await;
    }
    let export = crate::tailnets::export_file::write(Vec::new(), b"{}", &key(1)).unwrap();
    std::fs::write(&path, &export).unwrap();
    assert!(matches!(BackupWriter::begin(&path, key(1)), Err(BackupError::InTheWay(_))));
    assert_eq!(std::fs::read(&path).unwrap(), export);
}

#[tokio::test]
async fn backup_is_private_and_lists_contents() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("backup");
    let (cluster, contents) = save(&path, passphrase("correct horse"), 7).await;
    assert_eq!((contents.count("users"), contents.index), (7, cluster.view().index()));
    let mut hasher = RecordHasher::new(cluster.view().command_format());
    cluster.view().rows().for_each(|row| hasher.add(&row.key, &row.value.unwrap()));
    assert_eq!(contents.hash, hex::encode(hasher.finish().all));
    assert_eq!(inspect(&path, &passphrase("correct horse")).unwrap(), contents);
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1, "no temporary file remains");
    let bytes = std::fs::read(&path).unwrap();
    assert!(!bytes.windows(4).any(|window| window == b"user"), "the file contains no plaintext");
}

#[tokio::test]
async fn wrong_key_is_distinct_from_corruption() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("backup");
    save(&path, passphrase("correct horse"), 1).await;
    assert!(matches!(inspect(&path, &passphrase("battery staple")), Err(BackupError::WrongPassphrase(_))));
    assert!(matches!(inspect(&path, &key(1)), Err(BackupError::WantsPassphrase(_))));
    save(&path, key(1), 1).await;
    assert!(matches!(inspect(&path, &key(2)), Err(BackupError::WrongKeyFile(_))));
    assert!(matches!(inspect(&path, &passphrase("correct horse")), Err(BackupError::WantsKeyFile(_))));
    assert!(inspect(&path, &key(1)).is_ok());
}

#[tokio::test]
async fn passphrase_with_bom_still_decrypts() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("backup");
    save(&path, passphrase("\u{feff}correct horse"), 1).await;
    assert!(inspect(&path, &passphrase("correct horse")).is_ok());
    assert!(matches!(inspect(&path, &passphrase("battery staple")), Err(BackupError::WrongPassphrase(_))));
}

#[tokio::test]
async fn detects_flipped_or_missing_bytes() {
    let dir = tempfile::tempdir().unwrap();
    let (path, damaged) = (dir.path().join("backup"), dir.path().join("spoiled"));
    // The records are random enough to span several chunks after compression.
    let (_, contents) = save(&path, key(1), 1500).await;
    let bytes = std::fs::read(&path).unwrap();
    assert_eq!(bytes.len() as u64, contents.size);
    let places = (0..bytes.len()).step_by(bytes.len() / 97 + 1).chain([0, 9, 12, bytes.len() - 1]);
    for place in places {
        let mut flipped = bytes.clone();
        flipped[place] ^= 1;
        std::fs::write(&damaged, &flipped).unwrap();
        assert!(inspect(&damaged, &key(1)).is_err(), "byte {place} of {} is flipped", bytes.len());
        std::fs::write(&damaged, &bytes[..place]).unwrap();
        let error = inspect(&damaged, &key(1)).unwrap_err().to_string();
        let is_explained = ["truncated", "is not a backup file"].iter().any(|words| error.contains(words));
        assert!(is_explained, "truncated at byte {place}: {error}");
    }
    std::fs::write(&damaged, [bytes.as_slice(), b"x"].concat()).unwrap();
    assert!(matches!(inspect(&damaged, &key(1)), Err(BackupError::Damaged { .. })), "trailing data is rejected");
}

#[tokio::test]
async fn overwrites_only_backup_files() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("backup");
    std::fs::write(&path, "precious").unwrap();
    let error = BackupWriter::begin(&path, key(1)).err().unwrap();
    assert!(matches!(error, BackupError::InTheWay(_)), "{error}");
    assert_eq!(std::fs::read_to_string(&path).unwrap(), "precious");
    std::fs::remove_file(&path).unwrap();
    save(&path, key(1), 1).await;
    let (_, second) = save(&path, key(1), 2).await;
    assert_eq!(inspect(&path, &key(1)).unwrap(), second);
}

#[tokio::test]
async fn unfinished_backup_keeps_previous_file() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("backup");
    let (_, first) = save(&path, key(1), 3).await;
    let mut writer = BackupWriter::begin(&path, key(1)).unwrap();
    writer.write_all(b"the beginning").unwrap();
    drop(writer);
    let mut cut = BackupWriter::begin(&path, key(1)).unwrap();
    cut.write_all(b"no archive").unwrap();
    assert!(cut.finish().is_err());
    assert_eq!(inspect(&path, &key(1)).unwrap(), first);
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
}

#[tokio::test]
async fn restore_rejects_only_a_directory_with_data() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("backup");
    save(&path, key(1), 3).await;
    let target = || RestoreTarget {
        id: ReplicaId(1),
        data_dir: dir.path().join("data"),
        address: "127.0.0.1:7946".into(),
        secret_path: dir.path().join("secret"),
    };
    assert!(matches!(Restore::read(&path, &key(2), target()), Err(BackupError::WrongKeyFile(_))));
    assert!(!target().data_dir.exists(), "nothing is created before the backup is verified");
    // A start that was refused leaves an empty store.
    let (store, machine, _) = crate::store::Store::open(&target().data_dir, ReplicaId(2)).unwrap();
    drop(machine);
    store.close();
    Restore::read(&path, &key(1), target()).unwrap().run().await.unwrap();
    let again = Restore::read(&path, &key(1), target()).err().unwrap().to_string();
    assert!(again.contains("already contains a replica's data"), "{again}");
}

#[test]
fn backup_of_a_newer_release_is_not_called_damaged() {
    let manifest = serde_json::json!({
        "format": 1, "command_format": quorumscale_state::COMMAND_FORMAT + 1, "release": "9.0.0", "cluster_id": "a",
        "replica": 1, "index": 1, "term": 1, "time": "", "data_key": "00".repeat(32),
    });
    let mut file = super::envelope::EncryptingWriter::new(Vec::new(), &key(1)).unwrap();
    super::archive::write(&mut file, &serde_json::from_value(manifest).unwrap(), &Default::default()).unwrap();
    let error =
        super::Backup::read_from(&mut file.finish().unwrap().as_slice(), "file", &key(1)).err().unwrap().to_string();
    assert!(error.contains("newer release 9.0.0") && !error.contains("damaged"), "{error}");
}

#[test]
fn passphrase_accents_match_in_either_form() {
    use super::envelope::{DecryptingReader, EncryptingWriter};
    let (composed, decomposed) = (passphrase("crème brûlée"), passphrase("cre\u{300}me bru\u{302}le\u{301}e"));
    let opens = |writer: EncryptingWriter<Vec<u8>>, key: &EncryptionKey| {
        DecryptingReader::new(&writer.finish().unwrap()[..], Path::new("backup"), key).is_ok()
    };
    let mixed = passphrase("crème bru\u{302}lée");
    assert!(opens(EncryptingWriter::new(Vec::new(), &mixed).unwrap(), &composed));
    // Earlier releases used the passphrase as it was typed.
    for (original, entered) in [(&composed, &decomposed), (&decomposed, &composed), (&mixed, &mixed)] {
        assert!(opens(EncryptingWriter::exact(Vec::new(), original).unwrap(), entered));
    }
    assert!(!opens(EncryptingWriter::new(Vec::new(), &composed).unwrap(), &passphrase("creme brulee")));
}
