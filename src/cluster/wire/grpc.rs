//! Connects the generated services to tonic. Unary calls pass through it as bytes, so that it is compiled once for all of
//! them instead of twice for each.

use crate::peer::MESSAGE_LIMIT;
use bytes::{Buf, BufMut, Bytes};
use futures::future::{self, BoxFuture};
use futures::stream::BoxStream;
use http::uri::PathAndQuery;
use prost::Message;
use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::client::GrpcService;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::{Body as HttpBody, StdError};
use tonic::{IntoRequest, IntoStreamingRequest, Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::{Service, service_fn};

pub type Reply<T> = Result<Response<T>, Status>;
pub type Responses<T> = BoxStream<'static, Result<T, Status>>;
pub type Answer = BoxFuture<'static, Result<http::Response<Body>, Infallible>>;
type Method<S, I, O> = for<'a> fn(&'a S, Request<I>) -> BoxFuture<'a, Reply<O>>;
type Handler<I, O> = tower::util::BoxService<Request<I>, Response<O>, Status>;
type RawMethod = Box<dyn FnMut(Request<Bytes>) -> BoxFuture<'static, Reply<Vec<u8>>> + Send>;

pub trait Transport: GrpcService<Body, ResponseBody: HttpBody<Error: Into<StdError>> + Send + 'static> {}
impl<T: GrpcService<Body, ResponseBody: HttpBody<Error: Into<StdError>> + Send + 'static>> Transport for T {}

#[derive(Clone)]
pub struct Client<T>(tonic::client::Grpc<T>);

impl<T: Transport> Client<T> {
    pub fn new(transport: T) -> Self {
        Self(
            tonic::client::Grpc::new(transport)
                .max_decoding_message_size(MESSAGE_LIMIT)
                .max_encoding_message_size(MESSAGE_LIMIT),
        )
    }

    async fn ready(&mut self) -> Result<(), Status> {
        self.0.ready().await.map_err(|error| Status::unknown(format!("the connection is not ready: {}", error.into())))
    }

    pub async fn unary<I: Message, O: Message + Default>(
        &mut self,
        path: &'static str,
        request: impl IntoRequest<I>,
    ) -> Reply<O> {
        let response = self.raw(path, request.into_request().map(|message| message.encode_to_vec())).await?;
        let message = decode(response.get_ref())?;
        Ok(response.map(|_| message))
    }

    async fn raw(&mut self, path: &'static str, request: Request<Vec<u8>>) -> Reply<Bytes> {
        self.ready().await?;
        self.0.unary(request, PathAndQuery::from_static(path), Raw).await
    }

    pub async fn client_streaming<I: Message + 'static, O: Message + Default + 'static>(
        &mut self,
        path: &'static str,
        requests: impl IntoStreamingRequest<Message = I>,
    ) -> Reply<O> {
        self.ready().await?;
        self.0
            .client_streaming(requests.into_streaming_request(), PathAndQuery::from_static(path), ProstCodec::default())
            .await
    }

    pub async fn streaming<I: Message + 'static, O: Message + Default + 'static>(
        &mut self,
        path: &'static str,
        requests: impl IntoStreamingRequest<Message = I>,
    ) -> Reply<Streaming<O>> {
        self.ready().await?;
        self.0
            .streaming(requests.into_streaming_request(), PathAndQuery::from_static(path), ProstCodec::default())
            .await
    }
}

/// Selects a service's method.
pub trait Routes {
    const NAME: &str;

    fn route(self: Arc<Self>, call: Call) -> Answer;
}

pub struct Server<S: ?Sized>(pub Arc<S>);

impl<S: ?Sized> Clone for Server<S> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<S: Routes + ?Sized> tonic::server::NamedService for Server<S> {
    const NAME: &'static str = S::NAME;
}

impl<S: Routes + ?Sized> Service<http::Request<Body>> for Server<S> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Answer;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Answer {
        self.0.clone().route(Call(request))
    }
}

/// An incoming call.
pub struct Call(http::Request<Body>);

impl Call {
    pub fn path(&self) -> &str {
        self.0.uri().path()
    }

    /// Answers a call that only a newer release has.
    pub fn unknown(self) -> Answer {
        Box::pin(future::ok(Status::unimplemented("").into_http()))
    }

    pub fn unary<S, I, O>(self, service: Arc<S>, method: Method<S, I, O>) -> Answer
    where
        S: ?Sized + Send + Sync + 'static,
        I: Message + Default + 'static,
        O: Message + 'static,
    {
        self.raw(Box::new(move |request| {
            let service = service.clone();
            Box::pin(async move {
                let message = decode(request.get_ref())?;
                Ok(method(&service, request.map(|_| message)).await?.map(|message| message.encode_to_vec()))
            })
        }))
    }

    fn raw(self, method: RawMethod) -> Answer {
        Box::pin(async move { Ok(serving(Raw).unary(RawService(method), self.0).await) })
    }

    pub fn client_streaming<S, I, O>(self, service: Arc<S>, method: Method<S, Streaming<I>, O>) -> Answer
    where
        S: ?Sized + Send + Sync + 'static,
        I: Message + Default + 'static,
        O: Message + 'static,
    {
        let method = bind(service, method);
        Box::pin(async move { Ok(serving(ProstCodec::default()).client_streaming(method, self.0).await) })
    }

    pub fn streaming<S, I, O>(self, service: Arc<S>, method: Method<S, Streaming<I>, Responses<O>>) -> Answer
    where
        S: ?Sized + Send + Sync + 'static,
        I: Message + Default + 'static,
        O: Message + 'static,
    {
        let method = bind(service, method);
        Box::pin(async move { Ok(serving(ProstCodec::default()).streaming(method, self.0).await) })
    }
}

fn bind<S: ?Sized + Send + Sync + 'static, I: Send + 'static, O: 'static>(
    service: Arc<S>,
    method: Method<S, I, O>,
) -> Handler<I, O> {
    Handler::new(service_fn(move |request| {
        let service = service.clone();
        async move { method(&service, request).await }
    }))
}

fn serving<C: Codec>(codec: C) -> tonic::server::Grpc<C> {
    tonic::server::Grpc::new(codec).max_decoding_message_size(MESSAGE_LIMIT).max_encoding_message_size(MESSAGE_LIMIT)
}

fn decode<M: Message + Default>(bytes: &[u8]) -> Result<M, Status> {
    M::decode(bytes).map_err(|error| Status::internal(error.to_string()))
}

struct RawService(RawMethod);

impl tonic::server::UnaryService<Bytes> for RawService {
    type Response = Vec<u8>;
    type Future = BoxFuture<'static, Reply<Vec<u8>>>;

    fn call(&mut self, request: Request<Bytes>) -> Self::Future {
        self.0(request)
    }
}

/// The codec for messages that are already encoded.
struct Raw;

impl Codec for Raw {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, message: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
