//! Converts between [`S3Target`] and its released form.

use crate::{AddressingStyle, S3Client, S3Credentials, S3Endpoint, S3Error, S3Identity, S3Region, S3Target, S3Url};
use quorumscale_util::http_client::HttpClient;

/// A bucket and a path in it, with everything that is needed to access them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Location {
    pub url: S3Url,
    /// `None` means Amazon S3 in `region`.
    pub endpoint: Option<S3Endpoint>,
    pub region: S3Region,
    pub credentials: S3Credentials,
}

/// The fields of [`S3Target`] that [`S3Location`] lacks. Callers pass a location from the configuration to a cluster or
/// a client, and none of the released structs in between can get a field, so the opaque [`S3Url`] has to store these.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Extras {
    addressing: AddressingStyle,
    uses_role: bool,
}

impl From<S3Target> for S3Location {
    fn from(S3Target { mut url, endpoint, region, addressing, identity }: S3Target) -> Self {
        url.extras = Extras { addressing, uses_role: identity == S3Identity::Role };
        let credentials = match identity {
            S3Identity::AccessKey(credentials) => credentials,
            S3Identity::Role => S3Credentials {
                access_key_id: String::new(),
                secret_access_key: Default::default(),
                session_token: None,
            },
        };
        Self { url, endpoint, region, credentials }
    }
}

impl From<&S3Location> for S3Target {
    fn from(location: &S3Location) -> Self {
        let S3Location { mut url, endpoint, region, credentials } = location.clone();
        let Extras { addressing, uses_role } = std::mem::take(&mut url.extras);
        let identity = if uses_role { S3Identity::Role } else { S3Identity::AccessKey(credentials) };
        Self { url, endpoint, region, addressing, identity }
    }
}

impl S3Client {
    /// Creates a client that may connect to any address.
    pub fn new(location: &S3Location) -> Result<Self, S3Error> {
        S3Target::from(location).client()
    }

    /// Creates a client that sends its requests with `http`.
    pub fn with_http(location: &S3Location, http: HttpClient) -> Result<Self, S3Error> {
        S3Target::from(location).client_with_http(http)
    }
}
