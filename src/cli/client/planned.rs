//! Sends the requests of a plan for `apply`.

use super::{ApiRequest, Client, parse};
use crate::cli::error::Error;
use bytes::Bytes;
use http::{HeaderValue, Method};
use quorumscale_api::apply::types::ApplyRequest;
use serde_json::Value;

const ACTION: &str = "applying the plan";

impl Client {
    pub(in crate::cli) async fn send_planned(&self, planned: &ApplyRequest) -> Result<Value, Error> {
        let invalid =
            || Error::message(format!("{ACTION}: the server returned an invalid request for {}", planned.path));
        let header = |text: Option<&str>| text.map(HeaderValue::from_str).transpose().map_err(|_| invalid());
        let (revision, entry) = (header(planned.revision.as_deref())?, header(planned.entry.as_deref())?);
        let method = Method::from_bytes(planned.method.as_bytes()).map_err(|_| invalid())?;
        let request = self.prepare(ACTION, method, &planned.path, planned.body.clone().map(Bytes::from));
        let request = ApiRequest { revision: revision.as_ref(), entry: entry.as_ref(), ..request };
        parse(ACTION, &self.perform(request).await?.body)
    }
}
