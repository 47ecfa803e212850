//! A server whose items are in folders, which are in projects. Its fields and parents are in the query, or in the body.

use std::collections::BTreeMap;

use faultrun_http::plan::Paging;
use serde_json::{Map, Value, json};

use crate::harness::{Campaign, Process, Request, Response};

#[derive(Default)]
struct Rows {
    by_id: BTreeMap<String, Value>,
    created: u64,
}

/// The writes have their fields in `place`.
fn document(place: &str) -> Value {
    let operation = |place: &str, required: &[&str], optional: &[&str]| {
        let parameter = |name: &&str| {
            let place = if *name == "metadata" { "formData" } else { place };
            let mut it =
                json!({"in": place, "name": name, "type": "string", "required": required.contains(name)});
            if *name == "parentType" {
                it["enum"] = json!(["folder", "planet", "project"]);
            }
            it
        };
        json!({"parameters": Vec::from_iter(required.iter().chain(optional).map(parameter))})
    };

    let mut paths = Map::new();
    for (kind, required, optional) in [
        ("project", &[][..], &["name"][..]),
        ("folder", &["name", "parentId"], &["parentType", "description", "metadata"]),
        ("item", &["name", "folderId"], &["description", "metadata"]),
    ] {
        let list = operation("query", &[], &[required, optional, &["offset"]].concat());
        let update = operation(place, &[], &[required, optional].concat());
        paths.insert(format!("/{kind}"), json!({"get": list, "post": operation(place, required, optional)}));
        paths.insert(format!("/{kind}/{{id}}"), json!({"get": {}, "put": update, "delete": {}}));
    }
    json!({"swagger": "2.0", "paths": paths})
}

fn serve(place: &str, rows: &mut Rows, request: &Request) -> Result<Value, u16> {
    let form = BTreeMap::from_iter(form_urlencoded::parse(request.body.as_bytes()).into_owned());
    if form.contains_key("metadata") {
        return Err(400);
    }

    let fields = if place == "query" || request.method == "GET" { &request.query } else { &form };
    let mut sent = json!(fields);
    let id_in = |name: &str, kind: &Value| {
        let exists = |id: &&String| rows.by_id.get(*id).is_some_and(|row| row["table"] == *kind);
        fields.get(name).filter(exists).cloned().ok_or(400_u16)
    };
    let parent = match &*request.path {
        "/folder" => id_in("parentId", &sent["parentType"])?,
        "/item" => id_in("folderId", &"folder".into())?,
        _ => String::new(),
    };

    match request.route()[..] {
        ["GET"] => Ok(json!({})),
        ["GET", "openapi.json"] => Ok(document(place)),
        ["GET", kind @ ("project" | "folder" | "item")] => {
            let offset = fields.get("offset").map_or(0, |it| it.parse().unwrap());
            let children = rows.by_id.values().filter(|row| row["table"] == kind && row["above"] == parent);
            Ok(children.skip(offset).cloned().collect())
        }
        ["POST", kind] => {
            rows.created += 1;
            let id = format!("a{:05}", rows.created);
            sent["_id"] = id.as_str().into();
            sent["table"] = kind.into();
            sent["above"] = parent.into();
            Ok(rows.by_id.entry(id).or_insert(sent).clone())
        }
        ["GET", _, id] => rows.by_id.get(id).cloned().ok_or(400),
        ["DELETE", _, id] => rows.by_id.remove(id).map(|_| json!({})).ok_or(400),
        ["PUT", _, id] => {
            let row = rows.by_id.get_mut(id).ok_or(400_u16)?;
            row.as_object_mut().unwrap().append(sent.as_object_mut().unwrap());
            Ok(row.clone())
        }
        _ => Err(404),
    }
}

fn campaign(place: &'static str) -> Campaign {
    let campaign = Campaign::new(move |process: &Process, request: &Request| {
        let result = serve(place, &mut process.stored::<Rows>().borrow_mut(), request);
        result.map_or_else(Response::empty, |json| Response::json(200, json))
    });
    campaign.seeds(1).http(|http| http.operations = Some(12))
}

#[test]
fn fields_and_parents_may_be_in_the_query_or_the_body() {
    for place in ["query", "formData"] {
        let ended = campaign(place).pairs(1).run();
        for name in ["POST /project", "POST /folder", "POST /item"] {
            let it = ended.expect(0, &[]).collection(name);
            assert!(
                it.list.is_some() && it.update.is_some() && it.delete.is_some(),
                "{name} in {place}: {ended}"
            );
            assert_eq!(it.paging, Paging::Offset("offset".to_owned()));
        }
    }
}

#[test]
fn the_fields_of_a_query_are_compared() {
    for field in ["description", "folderId"] {
        let forgetful = campaign("query").at_boot(move |process| {
            let rows = process.stored::<Rows>();
            rows.borrow_mut().by_id.values_mut().for_each(|row| row[field] = "".into());
        });
        forgetful.run().expect(1, &[&format!("`{field}`")]);
    }
}
