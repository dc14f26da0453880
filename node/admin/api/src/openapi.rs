//! Completes the OpenAPI document with the parts that all operations share.

use std::collections::BTreeMap;
use utoipa::{
    Modify, PartialSchema, ToSchema,
    openapi::{
        Content, InfoBuilder, ObjectBuilder, OpenApi, Ref, RefOr, Required, ResponseBuilder, Schema, Type,
        path::{Operation, ParameterBuilder, ParameterIn},
    },
};

use crate::{auth::SecuritySchemes, web::Problem};

const DESCRIPTION: &str = "Manages an autoradio cluster through any of its nodes. Send an API token from `radioctl \
    api-token create` as a bearer token. Times are in milliseconds since 1970. Errors are problem details (RFC 9457).";

pub(crate) fn complete(document: &mut OpenApi) {
    document.info =
        InfoBuilder::new().title("autoradio").version(env!("CARGO_PKG_VERSION")).description(Some(DESCRIPTION)).build();
    SecuritySchemes.modify(document);
    let mut schemas = vec![("Problem".into(), Problem::schema())];
    Problem::schemas(&mut schemas);
    let components = document.components.get_or_insert_default();
    components.schemas.extend(schemas);
    for name in ["NewDj", "DjChange"] {
        let merged = with_own_fields(&components.schemas, name, "DjSettings");
        components.schemas.extend(merged.map(|schema| (name.into(), schema.into())));
    }
    let problem = |description: &str| {
        let content = Content::new(Some(Ref::from_schema_name("Problem")));
        ResponseBuilder::new().description(description).content(Problem::MEDIA_TYPE, content).build()
    };
    for path in document.paths.paths.values_mut() {
        if path.get.as_ref().is_some_and(returns_etag) {
            [&mut path.put, &mut path.patch, &mut path.delete].into_iter().flatten().for_each(add_if_match);
        }
        [&mut path.post, &mut path.put, &mut path.patch, &mut path.delete].into_iter().flatten().for_each(add_confirm);
        let operations = [&mut path.get, &mut path.post, &mut path.put, &mut path.patch, &mut path.delete];
        for operation in operations.into_iter().flatten() {
            let responses = &mut operation.responses.responses;
            responses.insert("4XX".into(), problem("The request was rejected").into());
            responses.insert("5XX".into(), problem("The cluster has no majority, or the node failed").into());
        }
    }
}

fn returns_etag(operation: &Operation) -> bool {
    matches!(operation.responses.responses.get("200"), Some(RefOr::T(response)) if response.headers.contains_key("ETag"))
}

fn add_confirm(operation: &mut Operation) {
    let description = "`yes` confirms a change that takes a mount off air as a side effect, or loses something for good. \
        With `ask`, any consequence makes the request fail with 409 and the code `unconfirmed`.";
    let parameter = ParameterBuilder::new()
        .name("Autoradio-Confirm")
        .parameter_in(ParameterIn::Header)
        .required(Required::False)
        .description(Some(description))
        .schema(Some(ObjectBuilder::new().schema_type(Type::String).enum_values(Some(["ask", "yes"]))));
    operation.parameters.get_or_insert_default().push(RefOr::T(parameter.build()));
}

fn add_if_match(operation: &mut Operation) {
    let parameter = ParameterBuilder::new()
        .name("If-Match")
        .parameter_in(ParameterIn::Header)
        .required(Required::False)
        .description(Some("The `ETag` that you read. If the resource has changed since, the request fails with 412."))
        .schema(Some(String::schema()));
    operation.parameters.get_or_insert_default().push(RefOr::T(parameter.build()));
}

/// The schema of a request that has settings beside its own fields, as one object. The derived `allOf` would admit no
/// request, because the schema of the settings forbids other fields.
fn with_own_fields(schemas: &BTreeMap<String, RefOr<Schema>>, request: &str, settings: &str) -> Option<Schema> {
    let (RefOr::T(Schema::AllOf(request)), RefOr::T(Schema::Object(settings))) =
        (schemas.get(request)?, schemas.get(settings)?)
    else {
        return None;
    };
    let mut merged = settings.clone();
    merged.description.clone_from(&request.description);
    for part in &request.items {
        if let RefOr::T(Schema::Object(own)) = part {
            merged.properties.extend(own.properties.clone());
            merged.required.extend_from_slice(&own.required);
        }
    }
    Some(Schema::Object(merged))
}
