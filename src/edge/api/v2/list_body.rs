//! The body of the operations that create invitations. Unlike other bodies, it is a list.

use crate::openapi::{Describe, Draft};
use crate::rest::body::{Body, read_json};
use crate::rest::problem::ApiError;
use axum::extract::{FromRequest, Request};
use quorumscale_admin::error::OperationError;
use serde::de::DeserializeOwned;

const MAX_ITEMS: usize = 100;

pub struct ListBody<T>(pub Vec<T>);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for ListBody<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> Result<Self, ApiError> {
        let invalid =
            || OperationError::bad_request(format!("expected a list of 1 to {MAX_ITEMS} objects, one per invitation"));
        // Serde would also read a struct from an array.
        let objects =
            read_json(64 << 10, request).await?.and_then(serde_json::from_value::<Vec<serde_json::Map<_, _>>>);
        let all: Vec<_> =
            objects.and_then(|all| serde_json::from_value(all.into())).map_err(|error| invalid().because(error))?;
        (1..=MAX_ITEMS).contains(&all.len()).then_some(Self(all)).ok_or_else(|| invalid().into())
    }
}

impl<T> Describe for ListBody<T>
where
    Body<T>: Describe,
{
    fn describe(draft: &mut Draft) {
        Body::<T>::describe(draft);
        draft.body = draft
            .body
            .take()
            .map(|item| serde_json::json!({"type": "array", "items": item, "minItems": 1, "maxItems": MAX_ITEMS}));
    }
}
