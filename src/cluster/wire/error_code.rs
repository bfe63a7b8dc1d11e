//! Error codes that let a calling replica recognize an error.

use crate::wire::{ErrorCode, ErrorDetail};
use prost::Message;
use tonic::{Code, Status};

impl ErrorCode {
    /// Returns why a call failed. Codes of newer releases are read as `Unspecified`.
    pub fn of(status: &Status) -> Self {
        let detail = ErrorDetail::decode(status.details()).unwrap_or_default();
        detail.code()
    }

    /// Returns a status that rejects a call. The call must not have had any effect.
    pub fn refuse(self, text: impl Into<String>) -> Status {
        let detail = ErrorDetail { code: self.into() };
        Status::with_details(Code::FailedPrecondition, text, detail.encode_to_vec().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_travels_in_status() {
        let status = ErrorCode::OtherCluster.refuse("anything");
        assert_eq!((ErrorCode::of(&status), status.message()), (ErrorCode::OtherCluster, "anything"));
        let newer = Status::with_details(Code::FailedPrecondition, "", ErrorDetail { code: 99 }.encode_to_vec().into());
        assert_eq!(ErrorCode::of(&newer), ErrorCode::Unspecified);
        assert_eq!(ErrorCode::of(&Status::unavailable("this replica is stopping")), ErrorCode::Unspecified);
    }
}
