//! gRPC server reflection, in its versions v1 and v1alpha.
//!
//! tonic's implementation sends a file without its imports, and ends the stream at the first name
//! that it does not know. The protocol requires the imports, and an error response for an unknown
//! name, so this module replaces that implementation.

use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use prost::Message as _;
use prost_reflect::prost_types::FileDescriptorSet;
use prost_reflect::{DescriptorPool, FileDescriptor};
use tonic::service::Routes;
use tonic::{Code, Request, Response, Status, Streaming};
use tonic_reflection::pb;

use crate::limits;

#[derive(Clone)]
pub(super) struct Reflection(DescriptorPool);

impl Reflection {
    /// Describes a port's own services, the standard ones, and the details that errors carry.
    pub(super) fn new(descriptors: &[u8]) -> Result<Self, String> {
        let mut pool = DescriptorPool::global();
        let standard = [
            tonic_health::pb::FILE_DESCRIPTOR_SET,
            pb::v1::FILE_DESCRIPTOR_SET,
            pb::v1alpha::FILE_DESCRIPTOR_SET,
        ];
        for encoded in standard.into_iter().chain([descriptors]) {
            pool.decode_file_descriptor_set(encoded).map_err(|error| error.to_string())?;
        }
        let mut details = FileDescriptorSet::decode(tonic_types::pb::FILE_DESCRIPTOR_SET)
            .map_err(|error| error.to_string())?;
        details.file.retain(|file| file.package() == "google.rpc");
        for file in &mut details.file {
            // Use the files' standard paths, so that a client that already has them recognises
            // them.
            file.name =
                Some(format!("google/rpc/{}", file.name().trim_start_matches("google/rpc/")));
        }
        pool.add_file_descriptor_set(details).map_err(|error| error.to_string())?;
        Ok(Self(pool))
    }

    pub(super) fn service_names(&self) -> Vec<String> {
        self.0.services().map(|service| service.full_name().to_owned()).collect()
    }

    pub(super) fn add_to(self, routes: Routes) -> Routes {
        let v1 = pb::v1::server_reflection_server::ServerReflectionServer::new(self.clone());
        let v1alpha = pb::v1alpha::server_reflection_server::ServerReflectionServer::new(self);
        routes
            .add_service(accepting!(v1, limits::CALL_BYTES_MAX))
            .add_service(accepting!(v1alpha, limits::CALL_BYTES_MAX))
    }

    /// Returns the file that defines a service, a message, an enum, or a member of one.
    fn file_with_symbol(&self, symbol: &str) -> Option<FileDescriptor> {
        let pool = &self.0;
        let (parent, member) = symbol.rsplit_once('.').unwrap_or_default();
        let service = pool
            .get_service_by_name(parent)
            .filter(|service| service.methods().any(|method| method.name() == member));
        let message = pool
            .get_message_by_name(parent)
            .filter(|message| message.get_field_by_name(member).is_some());
        (service.or_else(|| pool.get_service_by_name(symbol)).map(|service| service.parent_file()))
            .or_else(|| {
                message
                    .or_else(|| pool.get_message_by_name(symbol))
                    .map(|message| message.parent_file())
            })
            .or_else(|| pool.get_enum_by_name(symbol).map(|found| found.parent_file()))
    }
}

/// Encodes a file, and then everything that it imports.
fn with_imports(file: FileDescriptor) -> Vec<Vec<u8>> {
    let mut files = vec![file];
    let mut next = 0;
    while let Some(file) = files.get(next) {
        let imports: Vec<_> =
            file.dependencies().filter(|import| !files.contains(import)).collect();
        files.extend(imports);
        next += 1;
    }
    files.iter().map(FileDescriptor::encode_to_vec).collect()
}

/// Implements one version. The two differ only in their package.
macro_rules! serve_version {
    ($version:ident) => {
        const _: () = {
            use pb::$version::server_reflection_request::MessageRequest as Asked;
            use pb::$version::server_reflection_response::MessageResponse as Answer;
            use pb::$version::{
                ErrorResponse, ExtensionNumberResponse, FileDescriptorResponse,
                ListServiceResponse, ServerReflectionRequest, ServerReflectionResponse,
                ServiceResponse, server_reflection_server,
            };

            fn answer(described: &Reflection, asked: &Asked) -> Option<Answer> {
                let files = |file| {
                    Answer::FileDescriptorResponse(FileDescriptorResponse {
                        file_descriptor_proto: with_imports(file),
                    })
                };
                match asked {
                    Asked::FileByFilename(name) => described.0.get_file_by_name(name).map(files),
                    Asked::FileContainingSymbol(symbol) => {
                        described.file_with_symbol(symbol).map(files)
                    }
                    // None of the files extends a message.
                    Asked::FileContainingExtension(_) => None,
                    Asked::AllExtensionNumbersOfType(name) => {
                        described.0.get_message_by_name(name).map(|_| {
                            let none = ExtensionNumberResponse {
                                base_type_name: name.clone(),
                                extension_number: Vec::new(),
                            };
                            Answer::AllExtensionNumbersResponse(none)
                        })
                    }
                    Asked::ListServices(_) => {
                        let service = described
                            .service_names()
                            .into_iter()
                            .map(|name| ServiceResponse { name })
                            .collect();
                        Some(Answer::ListServicesResponse(ListServiceResponse { service }))
                    }
                }
            }

            #[tonic::async_trait]
            impl server_reflection_server::ServerReflection for Reflection {
                type ServerReflectionInfoStream =
                    BoxStream<'static, Result<ServerReflectionResponse, Status>>;

                async fn server_reflection_info(
                    &self,
                    requests: Request<Streaming<ServerReflectionRequest>>,
                ) -> Result<Response<Self::ServerReflectionInfoStream>, Status> {
                    let described = self.clone();
                    let responses = requests.into_inner().map_ok(move |request| {
                        let found = request
                            .message_request
                            .as_ref()
                            .and_then(|asked| answer(&described, asked));
                        let missing = ErrorResponse {
                            error_code: Code::NotFound.into(),
                            error_message: "not found".to_owned(),
                        };
                        ServerReflectionResponse {
                            valid_host: request.host.clone(),
                            original_request: Some(request),
                            message_response: Some(found.unwrap_or(Answer::ErrorResponse(missing))),
                        }
                    });
                    Ok(Response::new(responses.boxed()))
                }
            }
        };
    };
}

serve_version!(v1);
serve_version!(v1alpha);
