//! Checks that all routes are documented, all documented routes exist, and answers match their schemas.

use std::collections::{BTreeMap, BTreeSet};

use actix_web::{App, HttpResponse};
use serde_json::json;

use super::super::openapi::document::{document, operations};
use super::super::routes::pattern;
use super::*;

/// The OpenAPI document, in the JSON that a client gets.
fn read() -> Value {
    serde_json::to_value(document()).unwrap()
}

/// All patterns that an app matches. They are read from the app itself, so that no route is missed.
fn patterns(app_seen_from_inside: &impl std::fmt::Debug) -> BTreeSet<String> {
    let text = format!("{app_seen_from_inside:?}");
    let mut found = BTreeSet::new();
    for of_one in text.split("patterns: ").skip(1) {
        let end = of_one.find(", is_prefix").expect("how actix shows a resource has changed");
        let quoted = of_one[..end].split('"').skip(1).step_by(2);
        found.extend(quoted.filter(|pattern| !pattern.is_empty()).map(str::to_owned));
    }
    found
}

#[actix::test]
async fn every_route_that_is_served_is_documented_and_the_other_way_round() {
    let fake = Fake::default();
    let app = init_service(app(context_of(&fake, services(&fake), &Drain::default()))).await;
    let health = request(Method::GET, "/healthz").to_request();
    let response = try_call_service(&app, health).await.unwrap();
    let mut served = patterns(response.request().resource_map());
    assert!(
        served.remove("/api/v1/tunnel/{to:.+}"),
        "OpenAPI has no method CONNECT; docs/reference/api.md tells of it"
    );
    let document = document();
    let documented = document.paths.paths.keys().map(|path| pattern(path)).collect();
    let differ: Vec<_> = served.symmetric_difference(&documented).collect();
    assert!(
        differ.is_empty(),
        "served or documented, and not both: {differ:?}\na route is both once it is declared in \
         operations! {{ … }}, and modules! {{ … }} in api::routes names the file"
    );
    assert!(served.len() > 30);

    let methods = [
        Method::GET,
        Method::POST,
        Method::PUT,
        Method::DELETE,
        Method::PATCH,
        Method::HEAD,
        Method::OPTIONS,
    ];
    for (path, item) in &document.paths.paths {
        let ours: Vec<Method> = operations(item).map(|(method, _)| method).collect();
        for method in &methods {
            let asks = request(method.clone(), &example(path)).to_request();
            let response = try_call_service(&app, asks).await.unwrap();
            let answers = response.status() != StatusCode::METHOD_NOT_ALLOWED;
            assert_eq!(answers, ours.contains(method), "{method} {path}");
            if !answers {
                let allow = response.headers().get("allow").expect("says what it answers");
                let mut named: Vec<&str> = ours.iter().map(Method::as_str).collect();
                named.sort_unstable();
                assert_eq!(allow.to_str().unwrap(), named.join(", "), "{path}");
            }
        }
    }
}

/// Tests `patterns`, on which the check of the routes relies.
#[actix::test]
async fn a_route_is_found_however_it_is_registered() {
    let ok = || async { HttpResponse::Ok().finish() };
    let inner = web::scope("/deep/{er}").route("/one", web::get().to(ok));
    let both = web::resource(["/two", "/three/{x:.+}"]).to(ok);
    let app = App::new().route("/zero", web::get().to(ok)).service(inner).service(both);
    let app = init_service(app).await;
    let asks = TestRequest::with_uri("/zero").to_request();
    let response = try_call_service(&app, asks).await.unwrap();
    let found = patterns(response.request().resource_map());
    for wanted in ["/zero", "/deep/{er}", "/one", "/two", "/three/{x:.+}"] {
        assert!(found.contains(wanted), "{wanted} is not in {found:?}");
    }
}

/// A path with examples for its parameters.
fn example(path: &str) -> String {
    let letter = samples::letter_id(1).to_string();
    let path = path.replace("{who}", "bob").replace("{transfer}", "2").replace("{letter}", &letter);
    let path = path.replace("{file}", "disc.iso");
    match path.as_str() {
        "/api/v1/uploads/{upload}" => "/api/v1/uploads/1?at=0".into(),
        "/api/v1/folders/leftovers" | "/api/v1/folders/members" | "/api/v1/folders/switches" => {
            format!("{path}?folder=/srv/notes")
        }
        "/api/v1/offered" => format!("{path}?by=bob"),
        "/api/v1/folders/comparison" => {
            let large = format!("{}-2000000", "03".repeat(32));
            format!("{path}?path=/srv/notes/todo.txt&from={large}&to={large}")
        }
        "/api/v1/folders/files" | "/api/v1/folders/listing" => format!("{path}?folder=notes"),
        "/api/v1/folders/disks" => format!("{path}?path=/"),
        "/api/v1/folders/why"
        | "/api/v1/folders/versions"
        | "/api/v1/folders/past"
        | "/api/v1/folders/conflict"
        | "/api/v1/folders/content" => {
            format!("{path}?path=/srv/notes")
        }
        _ => path.replace("{upload}", "1").replace("{key}", "a"),
    }
}

/// `web/types.mjs` makes the types of the page from the committed document.
#[test]
fn the_committed_document_is_made_from_the_routes() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../web/openapi.json");
    let committed = std::fs::read_to_string(path).unwrap_or_default();
    if serde_json::from_str::<Value>(&committed).ok() != Some(read()) {
        std::fs::write(path, format!("{:#}\n", read())).unwrap();
        panic!("{path} differed from the routes. This test has updated it: commit it");
    }
}

#[actix::test]
async fn the_document_is_served_whole_and_refers_to_nothing_that_is_not_in_it() {
    let (status, body) = get(&Fake::default(), "/api/openapi.json").await;
    let committed: Value = serde_json::from_str(include_str!("../../../web/openapi.json")).unwrap();
    assert_eq!((status.as_u16(), &body), (200, &committed));
    assert!(body["openapi"].as_str().unwrap().starts_with("3.1"), "{}", body["openapi"]);
    let text = body.to_string();
    for named in text.split("\"$ref\":\"#").skip(1) {
        let pointer = named.split('"').next().unwrap();
        assert!(body.pointer(pointer).is_some(), "{pointer} is referred to and not there");
    }
    let bare = TestRequest::with_uri("/api/openapi.json").insert_header(("host", "127.0.0.1:7777"));
    assert_eq!(send(&Fake::default(), bare).await.0, 401);
}

#[test]
fn every_operation_says_what_it_does_what_it_takes_and_how_it_refuses() {
    let document = read();
    let tags: Vec<&Value> =
        document["tags"].as_array().unwrap().iter().map(|tag| &tag["name"]).collect();
    let mut names = BTreeSet::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let at = format!("{method} {path}");
            assert!(names.insert(operation["operationId"].to_string()), "{at}: its name is taken");
            assert!(operation["summary"].as_str().is_some_and(|s| s.len() > 8), "{at}: no summary");
            assert!(tags.contains(&&operation["tags"][0]), "{at}: no tag that is described");
            let no_parameters = Vec::new();
            let parameters = operation["parameters"].as_array().unwrap_or(&no_parameters);
            for parameter in parameters {
                let name = &parameter["name"];
                assert!(parameter["description"].is_string(), "{at}: {name} is not described");
            }
            let in_path =
                |name: &str| parameters.iter().any(|p| p["in"] == "path" && p["name"] == name);
            for part in path.split('/').filter_map(|part| part.strip_prefix('{')) {
                let name = part.trim_end_matches('}');
                assert!(in_path(name), "{at}: {name} is not described");
            }
            let responses = operation["responses"].as_object().unwrap();
            for status in ["401", "403", "421", "503"] {
                assert!(responses.contains_key(status), "{at}: no {status}");
            }
            assert!(responses.keys().any(|status| status.starts_with('2')), "{at}: no success");
            let lets_in = path == "/api/v1/session" && method == "post";
            let open = ["/healthz", "/readyz"].contains(&path.as_str()) || lets_in;
            assert_eq!(operation.get("security"), open.then(|| json!([{}])).as_ref(), "{at}");
        }
    }
    for (name, schema) in document["components"]["schemas"].as_object().unwrap() {
        for (field, about) in schema["properties"].as_object().into_iter().flatten() {
            let said = about.get("description").or(about.get("$ref")).or(about.get("oneOf"));
            assert!(said.is_some(), "{name}.{field} is not described");
        }
    }
}

/// Valid bodies for the routes that need one.
fn bodies() -> BTreeMap<&'static str, Value> {
    let who = json!({"who": "bob"});
    let letter = json!({"id": samples::letter_id(1).to_string(), "from": id(2).to_string()});
    [
        ("/api/v1/ping", who.clone()),
        ("/api/v1/folders/ignore", json!({"folder": "notes", "text": "", "if_unchanged": ""})),
        ("/api/v1/connect", json!({"addr": "127.0.0.1:9002"})),
        ("/api/v1/disconnect", who.clone()),
        ("/api/v1/pin", who.clone()),
        ("/api/v1/unpin", who.clone()),
        ("/api/v1/ban", who.clone()),
        ("/api/v1/members/accept", json!({"list": "07".repeat(16)})),
        ("/api/v1/members/add", json!({"id": id(7).to_string(), "name": "attic"})),
        ("/api/v1/members/remove", json!({"who": "bob", "dry_run": true})),
        ("/api/v1/members/promote", who.clone()),
        ("/api/v1/members/demote", who.clone()),
        ("/api/v1/members/rename", json!({"who": "bob", "name": "attic"})),
        ("/api/v1/members/delete-key", json!({"recovery_code": members::recovery_code()})),
        ("/api/v1/invitation", json!({"uses": 2})),
        ("/api/v1/invitations/revoke", json!({"id": "0a1b2c3d"})),
        ("/api/v1/unban", who),
        ("/api/v1/problems/mute", json!({"problem": "open-offer", "muted": true, "for_s": 60})),
        ("/api/v1/forward", json!({"local": 2222, "to": "bob", "port": 22})),
        ("/api/v1/forward/stop", json!({"local": 2222})),
        ("/api/v1/offer", json!({"service": "22", "to": ["bob"]})),
        ("/api/v1/offer/stop", json!({"port": 22})),
        ("/api/v1/session", json!({"key": "used already"})),
        ("/api/v1/hooks/test", json!({"event": "node-down"})),
        ("/api/v1/forward/check", json!({"to": "bob", "port": 22})),
        ("/api/v1/remote-ui/link", json!({"who": "alice"})),
        ("/api/v1/remote-ui/grant", json!({"who": "bob"})),
        ("/api/v1/remote-ui/revoke", json!({"who": "bob"})),
        ("/api/v1/shout", json!({"text": "hello"})),
        ("/api/v1/tags", json!({"set": ["role=web"]})),
        ("/api/v1/query", json!({"name": "load"})),
        ("/api/v1/send", json!({"to": "bob", "paths": ["/tmp/x"]})),
        ("/api/v1/folders/resolve-all", json!({"paths": ["/srv/notes/todo.txt"], "keep": "copy"})),
        (
            "/api/v1/folders/offer",
            json!({"folder": {"path": "/srv/link-to-notes"}, "with": ["bob"]}),
        ),
        ("/api/v1/share", json!({"path": "/tmp/x"})),
        ("/api/v1/get", json!({"ticket": samples::file(10).to_string()})),
        (
            "/api/v1/deliveries/receive",
            json!({
                "from": id(2).to_string(),
                "message": samples::letter_id(1).to_string(),
                "ticket": samples::file(10).to_string(),
            }),
        ),
        ("/api/v1/tickets/parse", json!({"texts": [samples::folder_ticket().to_string()]})),
        ("/api/v1/forget", json!({"file": "disc.iso"})),
        ("/api/v1/folders", json!({"path": "/srv/notes"})),
        ("/api/v1/folders/ticket", json!({"folder": "notes"})),
        ("/api/v1/folders/leave", json!({"folder": "notes"})),
        ("/api/v1/folders/key", json!({"folder": "notes"})),
        ("/api/v1/folders/restore", json!({"path": "/srv/notes/todo.txt"})),
        ("/api/v1/folders/resolve", json!({"path": "/srv/notes/todo.txt", "keep": "copy"})),
        ("/api/v1/folders/share", json!({"folder": "notes", "with": ["bob"]})),
        ("/api/v1/folders/unshare", json!({"folder": "notes", "with": ["bob"]})),
        ("/api/v1/folders/accept", json!({"offer": "photos", "parent": "/srv"})),
        ("/api/v1/folders/accept-all", json!({"parent": "/srv"})),
        ("/api/v1/folders/decline", json!({"offer": "photos"})),
        ("/api/v1/folders/pause", json!({"folder": "notes"})),
        ("/api/v1/folders/resume", json!({"folder": "notes"})),
        ("/api/v1/folders/rescan", json!({"folder": "notes"})),
        ("/api/v1/folders/confirm", json!({"folder": "notes"})),
        ("/api/v1/folders/dismiss", json!({"folder": "notes"})),
        ("/api/v1/folders/restore-from-read-only", json!({"folder": "notes"})),
        ("/api/v1/folders/flush", json!({})),
        ("/api/v1/folders/revert", json!({"folder": "notes"})),
        ("/api/v1/folders/preview", json!({"path": "/srv/notes"})),
        ("/api/v1/folders/purge", json!({"folder": "notes"})),
        ("/api/v1/folders/set", json!({"folder": "notes"})),
        ("/api/v1/folders/wait", json!({"folder": "notes"})),
        ("/api/v1/folders/free", json!({"paths": ["/srv/notes/videos"]})),
        ("/api/v1/folders/lookup", json!({"paths": ["/srv/notes/*.txt"]})),
        ("/api/v1/folders/select", json!({"rule": "exclude", "paths": ["/srv/notes/videos"]})),
        ("/api/v1/folders/exclude", json!({"path": "/srv/notes/videos"})),
        ("/api/v1/folders/include", json!({"path": "/srv/notes/videos"})),
        ("/api/v1/folders/move", json!({"folder": "notes", "to": "/mnt/notes"})),
        ("/api/v1/folders/replicas", json!({"folder": "notes", "action": "verify"})),
        ("/api/v1/folders/hosted/set", json!({"id": "05".repeat(16), "keep_s": 60})),
        ("/api/v1/folders/hosted/purge", json!({"id": "05".repeat(16), "since_ms": 1})),
        ("/api/v1/folders/disks", json!({"folder": "notes", "to": "/media/usb/kith"})),
        ("/api/v1/folders/disks/purge", json!({"folder": "notes", "since_ms": 1})),
        ("/api/v1/folders/hosted/leave", json!({"id": "05".repeat(16)})),
        ("/api/v1/save", json!({"path": "/srv/notes/todo.txt"})),
        ("/api/v1/uploads", json!({"name": "film.mkv", "bytes": 1})),
        ("/api/v1/settings", json!({"key": "log.levels", "value": "debug"})),
        ("/api/v1/letters", json!({"to": "bob", "text": "hello"})),
        ("/api/v1/letters/delete", json!({"with": "bob"})),
        ("/api/v1/inbox/ack", json!({"letters": [letter]})),
    ]
    .into()
}

/// Paths of which only the refusals are compared with the document. The event stream never ends. The other paths need a
/// file or the result of an earlier request, and are tested in `local_files` or with daemons.
const NEED_MORE: &[&str] = &[
    "/api/v1/events",
    "/api/v1/folders/content",
    "/api/v1/folders/ignore",
    "/api/v1/hooks/events",
    "/api/v1/save",
    "/api/v1/saved/{key}",
    "/api/v1/send",
    "/api/v1/spool",
    "/api/v1/uploads",
    "/api/v1/uploads/{upload}",
    "/api/v1/uploads/{upload}/share",
];

#[actix::test]
#[ignore = "full: slow"]
async fn answers_and_refusals_look_as_documented() {
    let document = read();
    let mut compared = 0;
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let fake = replicas::fake(Some("/srv/taxes"));
            fake.mail.arrive(bob_says(1, "hello"));
            fake.mail.turn(samples::letter_id(1), kith_mail::rows::LetterState::Sent, "");
            if (path.as_str(), method.as_str()) != ("/api/v1/invitation", "get") {
                members::enable(&fake);
            }
            if path == "/api/v1/folders/files" {
                fake.change_folder(|folder| folder.path = env!("CARGO_MANIFEST_DIR").into());
            }
            if path == "/api/v1/folders/disks/purge" {
                fake.change_folder(replicas::move_to_a_disk);
            }
            let name = method.to_uppercase();
            let asks = request(Method::from_bytes(name.as_bytes()).unwrap(), &example(path));
            let asks = match (operation.get("requestBody"), bodies().remove(path.as_str())) {
                (Some(body), None) if body["content"]["application/octet-stream"].is_object() => {
                    asks.set_payload("a part")
                }
                (Some(_), Some(body)) => {
                    let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
                    fits(&document, schema, &body, path);
                    asks.set_json(body)
                }
                (Some(_), None) => panic!("{path} takes a body: give one in bodies()"),
                (None, _) => asks,
            };
            let answers = &operation["responses"];
            let of = |status: StatusCode| {
                let answer = &answers[status.as_str()];
                let answer = answer["$ref"].as_str().map_or(answer, |r| at(&document, r));
                assert!(answer.is_object(), "{name} {path} answers {status} and does not say so");
                answer["content"]["application/json"]["schema"].clone()
            };
            // `POST session` needs an unused key, so it is not tested here.
            if !NEED_MORE.contains(&path.as_str())
                && (path != "/api/v1/session" || method != "post")
            {
                let (status, body) = send(&fake, asks).await;
                assert!(status.is_success(), "{name} {path}: {status} {body}");
                let schema = of(status);
                if let (Ok(value), true) = (serde_json::from_str(&body), schema.is_object()) {
                    fits(&document, &schema, &value, path);
                    compared += 1;
                }
            }
            if !["/healthz", "/readyz"].contains(&path.as_str()) {
                let bare = TestRequest::with_uri(&example(path))
                    .method(Method::from_bytes(name.as_bytes()).unwrap())
                    .insert_header(("host", "127.0.0.1:7777"));
                let (status, body) = send(&fake, bare).await;
                fits(&document, &of(status), &serde_json::from_str(&body).unwrap(), path);
            }
        }
    }
    assert!(compared > 25, "{compared}");
}

/// Returns the part of the document to which a `$ref` points.
fn at<'a>(document: &'a Value, reference: &str) -> &'a Value {
    document.pointer(reference.trim_start_matches('#')).expect("it is there")
}

/// Fails if `value` does not match `schema`, or has a field that the schema lacks.
fn fits(document: &Value, schema: &Value, value: &Value, place: &str) {
    let wrong = misfit(document, schema, value, place);
    assert_eq!(wrong, None, "{value:#}");
    // A value with an empty schema may have any fields. The OpenAPI document is such a value.
    if let Some(fields) = value.as_object().filter(|_| *schema != json!({})) {
        let known = fields_of(document, schema);
        for field in fields.keys() {
            assert!(known.contains(field), "{place}: {field} is not documented");
        }
    }
}

fn fields_of(document: &Value, schema: &Value) -> BTreeSet<String> {
    if let Some(reference) = schema["$ref"].as_str() {
        return fields_of(document, at(document, reference));
    }
    let own = schema["properties"].as_object().into_iter().flat_map(|p| p.keys().cloned());
    let parts = schema["allOf"].as_array().into_iter().flatten();
    own.chain(parts.flat_map(|part| fields_of(document, part))).collect()
}

fn misfit(document: &Value, schema: &Value, value: &Value, place: &str) -> Option<String> {
    if let Some(reference) = schema["$ref"].as_str() {
        return misfit(document, at(document, reference), value, place);
    }
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(n) if n.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    let may_be = |word: &Value| *word == kind || *word == "number" && kind == "integer";
    match &schema["type"] {
        Value::Null => {}
        Value::Array(kinds) if kinds.iter().any(may_be) => {}
        word if may_be(word) => {}
        word => return Some(format!("{place} is {kind}, not {word}")),
    }
    if let Some(words) = schema["enum"].as_array()
        && !words.contains(value)
    {
        return Some(format!("{place} is {value}, not one of {words:?}"));
    }
    if let Some(options) = schema["oneOf"].as_array() {
        let fit = options.iter().filter(|o| misfit(document, o, value, place).is_none()).count();
        if fit != 1 {
            return Some(format!("{place}: {fit} of {} options fit", options.len()));
        }
    }
    for part in schema["allOf"].as_array().into_iter().flatten() {
        if let Some(wrong) = misfit(document, part, value, place) {
            return Some(wrong);
        }
    }
    for name in schema["required"].as_array().into_iter().flatten() {
        if value.is_object() && value.get(name.as_str().unwrap()).is_none() {
            return Some(format!("{place} lacks {name}"));
        }
    }
    for (name, of_field) in schema["properties"].as_object().into_iter().flatten() {
        let there = value.get(name).map(|inner| (inner, format!("{place}.{name}")));
        let wrong = there.and_then(|(inner, place)| misfit(document, of_field, inner, &place));
        if wrong.is_some() {
            return wrong;
        }
    }
    let items = value.as_array().into_iter().flatten().enumerate();
    let mut items = items.filter(|_| schema["items"].is_object());
    items.find_map(|(n, item)| misfit(document, &schema["items"], item, &format!("{place}[{n}]")))
}
