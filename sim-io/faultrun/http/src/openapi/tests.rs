//! Small documents in the styles of common frameworks, and broken ones.

use serde_json::{Value, json};
use sim_runtime::rng::Stream;

use super::patterns::{self, Word};
use super::regex::Regex;
use super::{MAX_BYTES, login, read, resembles_document, text};
use crate::plan::request::{Body, MARKER, NUMBER, Request, UUID, VALUE, Values, codes, filled_json, text_of};
use crate::plan::{Api, Paging};

const LIBRARY: &str = "
openapi: 3.1.0
servers: [{url: 'https://example.com/{version}/', variables: {version: {default: v1}}}]
paths:
  /authors/: {post: {}, get: {parameters: [{in: query, name: start}, {in: query, name: page}]}}
  /authors/{id}/: {get: {}}
  /books:
    get: {parameters: [{in: query, name: pageable, required: true, schema: {type: object}}]}
    post: &write {requestBody: {content: {application/json: {schema: {$ref: '#/Book'}}}}}
  /books/{book}: {get: {}, put: {<<: *write}, delete: {}}
  /books/{id}/notes: {post: {}, get: {}}
Book:
  allOf: [{required: [id, author_id]}]
  properties:
    id: {type: integer}
    author_id: {type: integer}
    title: {type: string}
    text: {anyOf: [{type: 'null'}, {type: string}]}
";

/// Of operations without schemas, as in `post /notes, get /notes`.
fn api_of(operations: &str) -> Api {
    let mut document = json!({ "openapi": "3.0.0" });
    for (method, path) in operations.split(", ").filter_map(|it| it.split_once(' ')) {
        document["paths"][path][method] = json!({});
    }
    read(&document.to_string()).unwrap()
}

/// The requests of each candidate.
fn outline(api: &Api) -> Vec<String> {
    let requests = api.candidates.iter().map(|it| {
        [it.creates.first(), it.read.as_ref(), it.list.as_ref(), it.updates.first(), it.delete.as_ref()]
    });
    requests.map(|all| Vec::from_iter(all.into_iter().flatten().map(Request::to_string)).join(", ")).collect()
}

#[test]
fn writes_without_a_read_are_offered_unless_they_may_do_harm() {
    let api = api_of(
        "post /orders, get /orders/{id}, post /orders/{id}/pay, delete /orders/{id}/coupon, put /settings, post /auth/register, \
         post /polls, delete /polls/{poll}, post /polls/{poll}/votes, post /login, put /me/password, post /shutdown, \
         post /cache/clear, delete /polls, post /search, put /system/mode",
    );
    let requests = Vec::from_iter(api.operations.iter().map(|it| it.requests[0].to_string()));

    let expected = [
        "POST /auth/register",
        "DELETE /orders/{#0}/coupon",
        "POST /polls/{#unread0}/votes",
        "POST /polls",
        "PUT /settings",
        "DELETE /polls/{#unread0}",
    ];
    assert_eq!(requests, expected);
}

#[test]
fn an_action_is_no_unchecked_collection() {
    let api = api_of("post /orders, get /orders/{id}, post /orders/{id}/pay, post /votes");
    assert_eq!(Vec::from_iter(api.unused.iter().map(|(name, _)| name)), ["POST /votes"]);
}

/// A document with one collection, whose schema is at `#/Item`.
fn with_schema(path: &str, media_type: &str, schema: &str) -> String {
    let post = json!({ "requestBody": { "content": { media_type: { "schema": { "$ref": "#/Item" } } } } });
    format!("openapi: 3.0.0\npaths:\n  {path}: {{get: {{}}, post: {post}}}\nItem: {schema}")
}

fn creates(schema: &str) -> Vec<Request> {
    read(&with_schema("/items", "application/json", schema)).unwrap().candidates.remove(0).creates
}

fn yaml(value: &str) -> Value {
    text::parse(&format!("--- {value}")).unwrap()
}

#[test]
fn parents_come_first_and_fill_paths_and_bodies() {
    let api = read(LIBRARY).unwrap();
    assert_eq!(api.base, "/v1");
    assert_eq!(api.pages, ["/books", "/authors/"]);
    let [authors, books, notes] = &api.candidates[..] else { panic!("{api:?}") };
    assert_eq!(outline(&api)[2], "POST /books/{#0}/notes, GET /books/{#0}/notes");
    assert_eq!(notes.parents, [&*books.key, &*authors.key]);
    let book =
        |id| Body::Json(json!({ "id": id, "author_id": "{#1}", "title": "{marker}", "text": "{value}" }));
    assert_eq!(books.creates[0].body, book("{number}"));
    assert_eq!(books.updates[0].body, book("{id}"));
    assert_eq!([&authors.paging, &books.paging], [&Paging::Number("page".to_owned()); 2]);
}

#[test]
fn operations_are_paired_by_their_paths() {
    for (operations, expected) in [
        (
            "post /a, get /a/{x}, patch /a/{y}/, delete /a/{z}",
            "POST /a, GET /a/{id}, PATCH /a/{id}/, DELETE /a/{id}",
        ),
        ("post /a.json, get /a/{x}.json", "POST /a.json, GET /a/{id}.json"),
        ("put /a/{x}, get /a/{x}", "PUT /a/{marker}, GET /a/{id}, PUT /a/{id}"),
        ("post /a, post /a/search, post /a/{x}", "POST /a, POST /a/search, POST /a/{id}"),
        ("post /a/add, get /a/all, put /a/{x}", "POST /a/add, GET /a/all, PUT /a/{id}"),
        ("post /note, get /notes", "POST /note, GET /notes"),
        // In PostgREST, the last two change the whole table.
        ("post /a, get /a, patch /a, delete /a", "POST /a, GET /a"),
    ] {
        assert_eq!(outline(&api_of(operations)), [expected]);
    }
    let api = api_of("post /mail, post /tokens, get /tokens, post /settings, get /settings");
    assert_eq!((api.candidates.len(), api.unused.len()), (0, 3));
}

#[test]
fn central_items_precede_links_and_paths_without_values() {
    let api = api_of(
        "post /a/{x}/e, get /a/{x}/e/{y}, put /b/{x}, get /b/{x}, post /c, get /c/{x}, post /d, get /d/{x}, get /d/{x}/log",
    );
    let names = Vec::from_iter(api.candidates.iter().map(|it| &it.name));
    assert_eq!(names, ["POST /d", "POST /c", "PUT /b/{x}", "POST /a/{x}/e"]);
}

#[test]
fn parents_in_a_cycle_are_left_out() {
    let post = "{parameters: [{in: query, name: book_id, required: true}]}";
    let api = read(&LIBRARY.replacen("post: {}", &format!("post: {post}"), 1)).unwrap();
    assert_eq!((api.candidates.len(), api.unused.len()), (0, 3));
}

#[test]
fn bodies_follow_their_schemas() {
    for (name, schema, expected) in [
        ("name", "{enum: [a, b]}", "a"),
        ("count", "{type: [integer, 'null'], exclusiveMinimum: 4}", "5"),
        ("price", "{type: string, format: decimal}", "'1'"),
        ("due", "{format: timestamp with time zone, default: now()}", "2036-01-01T00:00:00Z"),
        ("birthDate", "{format: date}", "1990-01-01"),
        ("slug", "{pattern: '^[a-z0-9]+$', example: a}", "'{marker}'"),
        ("code", "{pattern: '^[A-Z]+$', example: A}", "A"),
        ("body", "{minLength: 14}", "'{value}xx'"),
        ("tags", "{type: array, minItems: 1, items: {maxLength: 2}}", "['{~a2}']"),
        ("pair", "{type: array, minItems: 2, items: {enum: [a, b, c]}}", "[a, b]"),
        ("share", "{type: number, exclusiveMinimum: 0, exclusiveMaximum: 1}", "0.5"),
        ("level", "{type: integer, maximum: 3, exclusiveMaximum: TRUE}", "2"),
        ("weight", "{type: integer, multipleOf: 5}", "5"),
        ("address", "{format: ipv4}", "'192.0.2.1{~02}'"),
        ("sku", "{pattern: '^[A-Z]{3}-\\d{2}$'}", "'{~A3}-{~02}'"),
        ("login", "{pattern: '^[a-z][a-z0-9_]{2,19}$'}", "'{marker}'"),
        ("email_subject", "{maxLength: 9}", "'{marker}'"),
        ("color", "{maxLength: 6}", "'336699'"),
        ("target", "{format: uri, pattern: '^https://'}", "'https://example.com/{marker}'"),
        ("password", "{minLength: 20}", "Only-for-7-testsxxxx"),
        ("city", "{example: Rome, minLength: 5}", "'{value}'"),
        ("size", "{type: integer, default: 0, allOf: [minimum: 2, minimum: 7, multipleOf: 4]}", "8"),
        ("kind", "{type: string, enum: [1, a], default: b}", "a"),
        ("word", "{pattern: '^(?!frq)\\p{Ll}[\\w-.]+$'}", "'a{value}'"),
        (
            "sizes",
            "{type: object, minProperties: 1, additionalProperties: {type: boolean}}",
            "{'{marker}': false}",
        ),
        ("unit", "{oneOf: [enum: [a], enum: [a, b]]}", "b"),
        ("stance", &format!("{{default: {}}}", "x".repeat(600)), "'{value}'"),
    ] {
        let all = creates(&format!("{{required: [{name}], properties: {{title: {{}}, {name}: {schema}}}}}"));
        assert_eq!(all[0].body, Body::Json(json!({ "title": "{marker}", name: yaml(expected) })));
    }
}

#[test]
fn markers_find_a_place() {
    for (schema, expected) in [
        ("{properties: {size: {type: integer}, parent_id: {type: integer}}}", "{size: '{number}'}"),
        ("{properties: {city: {example: Rome}}}", "{city: '{value}'}"),
        ("{example: {title: a, size: 2}}", "{title: '{marker}', size: 2}"),
        ("{properties: {name: {readOnly: true}, photo: {format: binary}, task: {}}}", "{task: '{value}'}"),
        ("{properties: {kind: {}, metadata: {properties: {name: {}}}}}", "{metadata: {name: '{marker}'}}"),
        (
            "{properties: {size: {type: integer}}, additionalProperties: {}}",
            "{name: '{marker}', text: '{value}'}",
        ),
    ] {
        assert_eq!(creates(schema)[0].body, Body::Json(yaml(expected)));
    }
    let upload = with_schema("/files", "multipart/form-data", "{properties: {file: {format: binary}}}");
    let body = &read(&upload).unwrap().candidates[0].creates[0].body;
    assert!(matches!(body, Body::Form { fields, is_multipart: true } if fields[0].file_name.is_some()));
}

#[test]
fn a_body_without_a_usable_schema_has_the_usual_properties() {
    let guess = api_of("post /items, get /items").candidates.remove(0).creates.remove(0);
    assert!(
        matches!(&guess.body, Body::Json(json) if json["title"] == "{marker}" && json["text"] == "{value}")
    );
    for schema in [
        "{type: object, properties: {}}",
        "{$ref: '#/Item'}",
        "{$ref: 'other.yaml#/Item'}",
        "{allOf: [$ref: '#/Item', $ref: '#/Item']}",
        "7",
    ] {
        assert_eq!(creates(schema)[0], guess, "{schema}");
    }
}

#[test]
fn a_recursive_schema_gives_a_small_body() {
    let all = creates("{required: [x, y], properties: {name: {}, x: &item {$ref: '#/Item'}, y: *item}}");
    assert!(matches!(&all[0].body, Body::Json(json) if json.to_string().len() < 4_000));
}

#[test]
fn a_login_has_no_guesses_for_its_other_fields() {
    let document = "
openapi: 3.1.0
paths:
  /login:
    post:
      requestBody:
        content:
          application/json:
            schema: {properties: {grant_type: {type: string}, device_code: {type: string}, username: {type: string}, password: {type: string}}}";
    let expected = json!({ "grant_type": "password", "username": "{#user}", "password": "{#password}" });
    assert_eq!(read(document).unwrap().access.logins[0].body, Body::Json(expected));
}

#[test]
fn a_name_has_the_form_of_the_host_in_its_example() {
    for (property, expected) in [
        ("example: www.example.org", "{marker}.www.example.org"),
        ("description: 'With its last dot (e.g. “example.com.”)'", "{marker}.example.com."),
        ("description: As in example.com.", "{marker}.example.com"),
        ("description: 'See https://example.com/names for an example.'", "{marker}"),
    ] {
        let schema = format!("{{properties: {{name: {{type: string, {property}}}}}}}");
        let create = format!("{{requestBody: {{content: {{application/json: {{schema: {schema}}}}}}}}}");
        let api = read(&format!("openapi: 3.0.0\npaths: {{/zones: {{post: {create}, get: {{}}}}}}")).unwrap();

        assert_eq!(api.candidates[0].creates[0].body, Body::Json(json!({ "name": expected })), "{property}");
    }
}

#[test]
fn a_child_is_also_created_in_the_root_of_a_tree() {
    let paths = |operations| {
        let mut paths =
            Vec::from_iter(api_of(operations).candidates.remove(0).creates.into_iter().map(|it| it.path));
        paths.dedup();
        paths
    };
    assert_eq!(paths("post /nodes/{path}, get /nodes/{path}"), ["/nodes/{marker}", "/nodes/"]);
    assert_eq!(paths("post /nodes/{name}, get /nodes/{name}"), ["/nodes/{marker}"]);
}

#[test]
fn each_choice_is_tried() {
    for (required, kind) in [
        ("[kind]", "{enum: [file, folder]}"),
        ("[]", "{enum: [file, folder]}"),
        ("[]", r#"{type: string, description: "Its kind ('file', 'folder')"}"#),
    ] {
        let schema =
            format!("{{required: {required}, properties: {{name: {{type: string}}, kind: {kind}}}}}");
        let create = format!("{{requestBody: {{content: {{application/json: {{schema: {schema}}}}}}}}}");
        let api = read(&format!("openapi: 3.0.0\npaths: {{/nodes: {{post: {create}, get: {{}}}}}}")).unwrap();

        for choice in ["file", "folder"] {
            let body = Body::Json(json!({ "name": MARKER, "kind": choice }));
            assert!(api.candidates[0].creates.iter().any(|create| create.body == body), "{schema}");
        }
    }
}

#[test]
fn logins_are_drafted() {
    for (schemes, expected) in [
        ("{a: {in: header, name: X-Key}}", "{headers: {X-Key: KEY}}"),
        ("{a: {scheme: bearer}}", "{headers: {Authorization: Bearer TOKEN}}"),
        ("{a: {scheme: bearer}, b: {scheme: Basic}}", "{basic: 'USER:PASSWORD'}"),
    ] {
        assert_eq!(
            login(&format!("{LIBRARY}components: {{securitySchemes: {schemes}}}")),
            Some(yaml(expected))
        );
    }
    let swagger = "
swagger: '2.0'
basePath: /api
paths:
  /token:
    post:
      parameters: [{in: formData, name: user}, {in: formData, name: password, required: true}]
      responses: {200: {schema: {properties: {refresh_token: {}, token: {}}}}}";
    let expected = "{post: /api/token, form: {user: USER, password: PASSWORD}, token: $.token}";
    assert_eq!(login(swagger), Some(yaml(expected)));
    assert_eq!(login(LIBRARY), None);
}

#[test]
fn unusable_documents_get_a_reason() {
    let with_paths = |count, name: &str| {
        let paths = Value::from_iter((0..count).map(|at| (format!("/{name}{at}"), json!({ "get": {} }))));
        json!({ "openapi": "3.0.0", "paths": paths }).to_string()
    };
    let aliases = format!("a: &a {}\n{}", "x".repeat(10_000), "b: *a\n".repeat(1_000));
    for (text, reason) in [
        (" \n", "is empty"),
        ("<html>", "is HTML"),
        ("{\"openapi\": \"3", "invalid JSON"),
        ("openapi: [3", "invalid YAML"),
        ("Not found", "neither the key"),
        ("openapi: 3.0.0\npaths: []", "no `paths`"),
        ("openapi: 3.0.0\npaths: {/a: {$ref: a.yaml}}", "bundle them"),
        ("a: &a [*a]", "contains it"),
        (&aliases, "aliases expand"),
        (&"[".repeat(1_000), "recursion limit"),
        (&"- ".repeat(1_000), "nested too deeply"),
        (&",".repeat(300_000), "too many values"),
        (&"a".repeat(5 << 20), "convert it to JSON"),
        (&"a".repeat(MAX_BYTES + 1), "larger than 16 MiB"),
        (&with_paths(10_001, ""), "more than 10000 paths"),
        (&with_paths(6_500, &"a".repeat(500)), "are too large"),
    ] {
        let error = read(text).unwrap_err();
        assert!(error.contains(reason), "{error} lacks {reason}");
    }
    assert!(resembles_document("{\"openapi\": \"3") && !resembles_document("{\"openapi\": \"/doc\"}"));
}

fn damage(value: &mut Value, others: &[Value], random: &mut Stream) {
    match value {
        _ if random.below(25) == 0 => *value = random.pick(others).clone(),
        Value::Array(items) => items.iter_mut().for_each(|item| damage(item, others, random)),
        Value::Object(members) => members.values_mut().for_each(|member| damage(member, others, random)),
        _ => {}
    }
}

#[test]
fn damaged_documents_cause_no_panic_and_keep_parents_first() {
    let mut random = Stream::derive(1, "documents");
    let others = yaml("[null, -1e300, é, '{', [], {}, array, $ref: '#', $ref: '#/Book', const: '{#9}']");
    let pieces = ["{", "}", "{x}", "/", "é", "$", "#", "*write", "\n", ": ", "'"];
    for _ in 0..60 {
        let (mut text, mut json) = (LIBRARY.to_owned(), yaml(LIBRARY));
        let piece = *random.pick(&pieces);
        text.insert_str(random.below(text.len() as u64) as usize, piece);
        damage(&mut json, others.as_array().unwrap(), &mut random);
        for text in [text, json.to_string()] {
            login(&text);
            let Api { candidates: all, lookups, .. } = read(&text).unwrap_or_default();
            for (at, candidate) in all.iter().enumerate() {
                let is_created = |key: &String| all[..at].iter().any(|it| it.key == *key);
                let is_listed =
                    |key: &String| key.contains("listed") && lookups.iter().any(|it| it.key == *key);
                assert!(candidate.parents.iter().all(|key| is_created(key) || is_listed(key)), "{text}");
            }
        }
    }
}

#[test]
fn parents_come_from_lists_where_they_cannot_be_created() {
    let schema = "{required: [author_id, tags, shelf], properties: {title: {}, author_id: {type: integer}, \
        tags: {type: array, items: {type: integer}}, shelf: {format: uri}}}";
    let others =
        "  /users: {get: {}}\n  /tags: {get: {}}\n  /shelf: {post: {}}\n  /shelf/{id}/: {get: {}}\nItem:";
    let api = read(&with_schema("/items", "application/json", schema).replace("Item:", others)).unwrap();

    let items = api.candidates.iter().find(|it| it.name == "POST /items").unwrap();
    let list_of = |lookup: &crate::plan::Lookup| {
        (lookup.key.clone(), lookup.clone().requests_mut()[0].path.as_str().into())
    };
    let body = items.creates[0]
        .filled(&api.lookups.iter().filter(|it| items.parents.contains(&it.key)).map(list_of).collect())
        .body;
    let expected =
        "{title: '{marker}', author_id: /users, tags: [/tags], shelf: 'http://localhost/shelf/{#0}/'}";
    assert_eq!(body, Body::Json(yaml(expected)));
}

#[test]
fn a_plural_is_no_command() {
    assert_eq!(api_of("post /bus-stops, get /bus-stops/{x}, post /stop, get /stop/{x}").candidates.len(), 1);
}

fn values_of_item() -> Values {
    let uuid = "0a1b2c3d-0000-4000-8000-000000010007";
    let own = [
        (MARKER, json!("frq10007")),
        (VALUE, json!("frq10007init")),
        (NUMBER, json!(10_007)),
        (UUID, json!(uuid)),
    ];
    own.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(codes(10_007)).collect()
}

const PATTERN_PIECES: [&str; 16] = [
    "[a-z0-9]", "[A-Z]", "\\d", "\\w", ".", "-", "(ab|c)", "(", ")", "|", "+", "*", "?", "{2}", "{3,12}",
    "[^a]",
];

#[test]
fn patterns_are_matched_as_in_javascript() {
    for (pattern, matching, other) in [
        (r"^(?=.*\d)(?!.*--)[a-z\d-]+(?<!-)$", "a-1", "a1-"),
        (r"^[\p{Lu}\p{N}]\P{L}{2,3}$", "A12", "A1b"),
        (r"^[{[]\u0041\/[^]$", "[A/x", "A/x"),
        (r"\bb(?<name>c|d)*\b", "a bcd", "abcd"),
        (r"^(a*)*$", "", &format!("{}b", "a".repeat(100))),
    ] {
        let regex = Regex::parse(pattern).unwrap();
        assert_eq!([matching, other].map(|text| regex.matches(text, false).0), [true, false], "{pattern}");
    }
}

#[test]
fn any_pattern_gets_a_quick_and_small_answer() {
    let mut random = Stream::derive(1, "patterns");
    let pieces =
        [&PATTERN_PIECES[..], &["{900}", "{4000000000}", "()", "é", "\\b", "(?=a)", "[^\\x00-\\xff]", "^"]]
            .concat();
    let words = [Word { placeholder: MARKER, chars: 8 }];
    let example = |pattern: &str, lengths, variant| {
        patterns::example(&Regex::parse(pattern)?, &words, lengths, variant).0
    };

    for _ in 0..2_000 {
        let pattern = String::from_iter((0..random.below(9)).map(|_| *random.pick(&pieces)));
        let most = random.range(1, 40) as usize;
        if let Some(text) =
            example(&pattern, [random.below(20) as usize, most], random.below(patterns::VARIANTS))
        {
            assert!(
                text_of(&filled_json(&text.into(), &values_of_item())).chars().count() <= most,
                "{pattern}"
            );
        }
    }
    assert_eq!(example("((((){900}){900}){900})", [0, 10], 0).unwrap_or_default(), "");
}

/// A schema that some value satisfies.
fn random_schema(random: &mut Stream, level: u32) -> Value {
    let low = random.below(30) as i64 - 10;
    let high = low + random.range(5, 20) as i64;
    match random.below(if level < 2 { 9 } else { 7 }) {
        0 => {
            json!({ "type": "integer", "exclusiveMinimum": low, "maximum": high, "multipleOf": random.range(1, 5) })
        }
        1 => json!({ "type": "number", "exclusiveMinimum": low, "exclusiveMaximum": low as f64 + 0.5 }),
        2 => json!({ "type": "string", "minLength": low.max(0), "maxLength": high.max(0) }),
        3 => json!({ "type": "string", "format": random.pick(&["ipv4", "ipv6", "email", "date", "uuid"]) }),
        4 => json!({ "anyOf": [{ "type": "null" }, { "enum": ["a", "b"] }] }),
        5 | 6 => {
            let mut part =
                || format!("{}{}", random.pick(&PATTERN_PIECES[..7]), random.pick(&PATTERN_PIECES[10..15]));
            json!({ "type": "string", "pattern": format!("^{}{}{}$", part(), part(), part()) })
        }
        7 => {
            json!({ "type": "array", "minItems": random.below(4), "items": random_schema(random, level + 1) })
        }
        _ => {
            json!({ "type": "object", "required": ["a"], "properties": { "a": random_schema(random, level + 1) } })
        }
    }
}

#[test]
#[ignore = "needs the Python package jsonschema; the long suite `styles` runs it"]
fn generated_bodies_satisfy_a_real_validator() {
    const SCRIPT: &str = "import json, sys, jsonschema
for schema, body in json.load(sys.stdin): jsonschema.validate(body, schema, format_checker=jsonschema.FormatChecker())";

    let mut random = Stream::derive(1, "schemas");
    let mut pairs = Vec::new();
    for _ in 0..300 {
        let properties = json!({ "title": { "type": "string" }, "size": random_schema(&mut random, 0) });
        let schema = json!({ "type": "object", "required": ["title", "size"], "properties": properties });
        for create in creates(&schema.to_string()) {
            let Body::Json(body) = create.filled(&values_of_item()).body else { panic!("{schema}") };
            pairs.push(json!([schema, body]));
        }
    }

    let mut input = tempfile::tempfile().unwrap();
    serde_json::to_writer(&input, &pairs).unwrap();
    std::io::Seek::rewind(&mut input).unwrap();
    assert!(
        std::process::Command::new("python3").args(["-c", SCRIPT]).stdin(input).status().unwrap().success()
    );
}

#[test]
#[ignore = "a measurement: for each NN.json in the folder DOCUMENTS, it writes NN.body.json to the folder BODIES"]
#[expect(clippy::disallowed_methods, reason = "it is no part of a simulation")]
fn write_first_bodies() {
    let [documents, bodies] = ["DOCUMENTS", "BODIES"].map(|name| std::env::var(name).expect(name));
    std::fs::create_dir_all(&bodies).unwrap();

    for path in std::fs::read_dir(documents).unwrap().map(|entry| entry.unwrap().path()) {
        let Ok(mut document) = text::parse(&std::fs::read_to_string(&path).unwrap()) else { continue };
        // A create without a list is no collection.
        let paths = document.get_mut("paths").and_then(Value::as_object_mut);
        paths.into_iter().flatten().for_each(|(_, operations)| operations["get"] = json!({}));

        let api = read(&document.to_string()).unwrap_or_default();
        let create = api.candidates.first().and_then(|candidate| candidate.creates.first());

        if let Some(Body::Json(body)) = create.map(|create| create.filled(&values_of_item()).body) {
            let name = path.file_stem().unwrap().display();
            std::fs::write(format!("{bodies}/{name}.body.json"), body.to_string()).unwrap();
        }
    }
}
