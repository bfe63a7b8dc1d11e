//! Prints the peer protocol's messages, and its services in terms of `src/cluster/wire/grpc.rs`. Run it with
//! `tools/generate-proto`.

use prost_build::{Config, Method, Module, Service, ServiceGenerator};

struct Services;

impl ServiceGenerator for Services {
    fn generate(&mut self, service: Service, code: &mut String) {
        let (name, full_name) = (&service.name, format!("{}.{}", service.package, service.proto_name));
        let (mut declarations, mut calls, mut routes) = (String::new(), String::new(), String::new());
        for method in &service.methods {
            let Method { name, proto_name, input_type: input, output_type: output, .. } = method;
            let path = format!("/{full_name}/{proto_name}");
            let kind = match (method.client_streaming, method.server_streaming) {
                (false, false) => "unary",
                (true, false) => "client_streaming",
                (false, true) => panic!("{path} streams only its responses: add that kind of call to grpc.rs and here"),
                (true, true) => "streaming",
            };
            let (sent, received) = if method.client_streaming {
                (format!("IntoStreamingRequest<Message = {input}>"), format!("Streaming<{input}>"))
            } else {
                (format!("IntoRequest<{input}>"), input.clone())
            };
            let [produced, consumed] = ["grpc::Responses", "Streaming"]
                .map(|stream| if method.server_streaming { format!("{stream}<{output}>") } else { output.clone() });
            method.comments.append_with_indent(0, &mut declarations);
            declarations += &format!("async fn {name}(&self, request: Request<{received}>) -> Reply<{produced}>;");
            calls += &format!(
                "pub async fn {name}(&mut self, request: impl tonic::{sent}) -> Reply<{consumed}> {{
                    self.0.{kind}({path:?}, request).await
                }}"
            );
            routes += &format!("{path:?} => call.{kind}(self, |service, request| service.{name}(request)),");
        }
        service.comments.append_with_indent(0, code);
        *code += &format!(
            "#[tonic::async_trait]
            pub trait {name}: Send + Sync + 'static {{ {declarations} }}
            impl grpc::Routes for dyn {name} {{
                const NAME: &str = {full_name:?};
                fn route(self: std::sync::Arc<Self>, call: grpc::Call) -> grpc::Answer {{
                    match call.path() {{ {routes} _ => call.unknown() }}
                }}
            }}
            #[derive(Clone)]
            pub struct {name}Client<T>(pub grpc::Client<T>);
            impl<T: grpc::Transport> {name}Client<T> {{ {calls} }}"
        );
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let files = protox::compile(["peer.proto", "stateful_set.proto"], ["proto"])?.file;
    let requests = files.into_iter().map(|file| (Module::from_protobuf_package_name(file.package()), file)).collect();
    println!("// Don't edit this file: change proto/, and run tools/generate-proto.");
    println!("use super::grpc::{{self, Reply}};\nuse tonic::{{Request, Streaming}};\n");
    Config::new().service_generator(Box::new(Services)).generate(requests)?.values().for_each(|code| print!("{code}"));
    Ok(())
}
