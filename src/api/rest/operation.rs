//! An operation as one thing: where it is, who may use it, what does it, and what the
//! API's description says of it. What it takes and gives is read from its function's signature.

use crate::Options;
use crate::auth::Permission;
use crate::openapi::{Describe, Draft};
use axum::handler::Handler;
use axum::http::Method;
use axum::routing::{MethodFilter, MethodRouter, on};
use std::sync::Arc;

/// One method of one path.
pub struct Operation {
    pub method: Method,
    /// Below `/api/v1`, as axum and OpenAPI both write it.
    pub path: &'static str,
    /// The name that generated clients give it: Headscale's, where it has the operation.
    pub id: &'static str,
    /// What it does, in a few words.
    pub summary: &'static str,
    /// What more there is to know.
    pub more: &'static str,
    /// A caller needs one of these. Empty until the operation or its group names one.
    pub permissions: Vec<Permission>,
    /// The statuses of errors that do not follow from its signature.
    pub errors: &'static [u16],
    pub describe: fn(&mut Draft),
    pub route: MethodRouter<Arc<Options>>,
}

macro_rules! methods {
    ($($name:ident $method:ident)*) => {
        $(
            #[doc = concat!("Creates a `", stringify!($method), "` operation.")]
            pub fn $name<H, T, P>(path: &'static str, id: &'static str, summary: &'static str, handler: H) -> Self
            where
                H: Handler<T, Arc<Options>> + Endpoint<P>,
                T: 'static,
            {
                Self {
                    method: Method::$method,
                    path,
                    id,
                    summary,
                    more: "",
                    permissions: Vec::new(),
                    errors: &[],
                    describe: H::describe,
                    route: on(MethodFilter::$method, handler),
                }
            }
        )*
    };
}

impl Operation {
    methods! {
        get GET
        post POST
        put PUT
        patch PATCH
        delete DELETE
    }

    /// Names a permission that allows the operation.
    pub fn needs(mut self, permission: Permission) -> Self {
        self.permissions.push(permission);
        self
    }

    /// Names another permission that is enough. The handler checks which one applies to the request.
    pub fn or(self, permission: Permission) -> Self {
        self.needs(permission)
    }

    /// Documents more statuses of errors.
    pub fn errors(self, errors: &'static [u16]) -> Self {
        Self { errors, ..self }
    }

    /// What more there is to know of it.
    pub fn more(self, more: &'static str) -> Self {
        Self { more, ..self }
    }
}

/// Sets the permission of each operation that names none: `read` for `GET`, and `write` for other methods.
pub fn group(operations: Vec<Operation>, read: Permission, write: Permission) -> Vec<Operation> {
    let complete = |operation: Operation| match (operation.permissions.is_empty(), operation.method == Method::GET) {
        (false, _) => operation,
        (true, true) => operation.needs(read),
        (true, false) => operation.needs(write),
    };
    operations.into_iter().map(complete).collect()
}

/// A function that answers requests, and can tell what it takes and gives.
pub trait Endpoint<Parts> {
    /// Tells it.
    fn describe(draft: &mut Draft);
}

macro_rules! endpoints {
    ($(($($part:ident)*))*) => {
        $(
            impl<F, Future, Answer, $($part),*> Endpoint<($($part,)*)> for F
            where
                F: Fn($($part),*) -> Future,
                Future: std::future::Future<Output = Answer>,
                Answer: Describe,
                $($part: Describe,)*
            {
                fn describe(draft: &mut Draft) {
                    $($part::describe(draft);)*
                    Answer::describe(draft);
                }
            }
        )*
    };
}

endpoints! { (A) (A B) (A B C) (A B C D) (A B C D E) (A B C D E G) }
