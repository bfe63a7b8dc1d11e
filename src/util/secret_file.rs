//! Reads a secret that is given as `file:PATH`, in the configuration, the environment or a flag.

use crate::sensitive::Sensitive;
use crate::text_file;
use std::io::{self, Read};
use std::path::Path;

/// No secret is this large, so the path is wrong.
const MAX_SIZE: u64 = 16 << 10;

/// Returns the path if `text` names a file instead of being the secret.
pub fn path(text: &str) -> Option<&str> {
    text.strip_prefix("file:")
}

/// Returns the secret that `text` is or names.
pub fn resolve(text: &str) -> io::Result<Sensitive<String>> {
    path(text).map_or_else(|| Ok(Sensitive::new(text.into())), |path| read(Path::new(path)))
}

/// Reads a secret without its surrounding whitespace. The error includes neither the path nor the content.
pub fn read(path: &Path) -> io::Result<Sensitive<String>> {
    let invalid = |reason: String| io::Error::new(io::ErrorKind::InvalidData, reason);
    let mut bytes = Sensitive::new(Vec::<u8>::new());
    if std::fs::File::open(path)?.take(MAX_SIZE + 1).read_to_end(&mut bytes)? as u64 > MAX_SIZE {
        return Err(invalid(format!("the file is larger than {} KiB: check the path", MAX_SIZE >> 10)));
    }
    match Sensitive::new(text_file::decode(bytes.as_slice())?).trim() {
        "" => Err(invalid("the file is empty: write the secret to it".into())),
        secret => Ok(Sensitive::new(secret.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_must_contain_one_secret() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let with = |content: &str| {
            std::fs::write(&file, content).unwrap();
            resolve(&format!("file:{}", file.path().display())).map_err(|error| error.to_string())
        };
        assert_eq!(*with("\u{feff}open sesame\r\n").unwrap(), "open sesame");
        assert!(with(" \n").unwrap_err().contains("is empty"));
        assert!(with(&"x".repeat(20_000)).unwrap_err().contains("larger than 16 KiB"));
        assert_eq!(*resolve(" inline ").unwrap(), " inline ");
    }
}
