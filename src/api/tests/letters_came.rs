//! Tests of the routes for received letters.

use std::time::{Duration, Instant};

use serde_json::json;

use super::courier::bob_says;
use super::*;

fn asked(fake: &Fake) -> Vec<String> {
    let mut asked = std::mem::take(&mut *fake.asked.lock().unwrap());
    asked.retain(|a| !a.starts_with("peers") && !a.starts_with("pins"));
    asked
}

async fn inbox(fake: &Fake, query: &str) -> Vec<Value> {
    let (status, body) = get(fake, &format!("/api/v1/inbox?{query}")).await;
    assert_eq!(status, 200, "{query} {body}");
    body["letters"].as_array().unwrap().clone()
}

#[actix::test]
async fn what_came_is_lent_then_acknowledged() {
    let fake = Fake::default();
    fake.mail.arrive(bob_says(1, "hello\n\u{1b}[2J"));
    fake.mail.arrive(samples::came(2, id(9), b"\xff\0"));
    let (status, body) = get(&fake, "/api/v1/inbox").await;
    assert_eq!(status, 200);
    insta::assert_snapshot!(serde_json::to_string_pretty(&body).unwrap(), @r#"
    {
      "schema": 1,
      "letters": [
        {
          "id": "11111111111111111111111111111111",
          "from": "2222222222222222222222222222222222222222222222222222222222222222",
          "label": "bob",
          "text": "hello\n\u001b[2J",
          "created_ms": 1700000000000,
          "order": 1700000000000,
          "received_ms": 1700000001000,
          "seq": 1,
          "read": false,
          "request": false
        },
        {
          "id": "22222222222222222222222222222222",
          "from": "9999999999999999999999999999999999999999999999999999999999999999",
          "label": "mallory",
          "body_base64": "/wA=",
          "created_ms": 1700000000000,
          "order": 1700000000000,
          "received_ms": 1700000002000,
          "seq": 2,
          "read": false,
          "request": true
        }
      ],
      "unread": 2,
      "more": 0,
      "lent": 0
    }
    "#);
    assert!(inbox(&fake, "").await.is_empty(), "they are lent");
    assert_eq!(inbox(&fake, "peek=true").await.len(), 2);

    let letter = |l: &Value| json!({"id": l["id"], "from": l["from"]});
    let seen = json!({"letters": [letter(&body["letters"][0])]});
    let (status, body) = post(&fake, "/api/v1/inbox/ack", seen.clone()).await;
    assert_eq!((status.as_u16(), body), (200, json!({"schema": 1, "acknowledged": 1})));
    let (_, body) = post(&fake, "/api/v1/inbox/ack", seen).await;
    assert_eq!(body["acknowledged"], 0, "once");
    fake.mail.forget_loans();
    let rest = inbox(&fake, "").await;
    assert_eq!((rest.len(), &rest[0]["request"]), (1, &json!(true)));
    for body in [
        json!({}),
        json!({"letters": [{"id": "x", "from": id(2).to_string()}]}),
        json!({"letters": [{"id": "1".repeat(32)}]}),
        json!({"letters": "all"}),
    ] {
        assert_eq!(post(&fake, "/api/v1/inbox/ack", body).await.0, 400);
    }
}

#[actix::test]
#[ignore = "full: slow"]
async fn an_inbox_is_asked_for_once_and_bounded() {
    let fake = Fake::default();
    for n in 0..20 {
        fake.mail.arrive(bob_says(n + 1, "hello"));
    }
    assert_eq!(inbox(&fake, "limit=10&peek=true&after=3").await.len(), 10);
    assert_eq!(asked(&fake), ["pull None true 3 10"]);
    assert_eq!(inbox(&fake, "with=bob").await.len(), 20);
    assert_eq!(asked(&fake).len(), 1);
    // Only four letters of 1 MiB fit in an answer. The others are not lent, so the next requests get them.
    let fake = Fake::default();
    for n in 0..20 {
        fake.mail.arrive(samples::came(n + 1, id(2), &vec![b'x'; 1 << 20]));
    }
    for _ in 0..5 {
        assert_eq!(inbox(&fake, "").await.len(), 4);
    }
    assert!(inbox(&fake, "").await.is_empty());
    for (query, status) in [
        ("limit=0", 400),
        ("limit=10001", 400),
        ("wait_ms=4001", 400),
        ("peek=maybe", 400),
        ("after=-1", 400),
        ("all=true", 400),
        ("with=nobody", 404),
        ("with=twin", 409),
    ] {
        assert_eq!(get(&fake, &format!("/api/v1/inbox?{query}")).await.0, status, "{query}");
    }
}

#[actix::test]
async fn a_wait_ends_when_a_letter_comes() {
    let fake = Fake::default();
    let later = fake.clone();
    actix::spawn(async move {
        actix::clock::sleep(Duration::from_millis(30)).await;
        later.mail.arrive(samples::came(1, id(9), b"from somebody else"));
        actix::clock::sleep(Duration::from_millis(30)).await;
        later.mail.arrive(bob_says(2, "hello"));
    });
    let begun = Instant::now();
    let came = inbox(&fake, "with=bob&wait_ms=4000").await;
    assert_eq!((came.len(), &came[0]["text"]), (1, &json!("hello")));
    assert!(begun.elapsed() < Duration::from_secs(3));
    // If a letter is there, the answer does not wait for more.
    assert_eq!(inbox(&fake, "wait_ms=4000").await.len(), 1);
    let begun = Instant::now();
    assert!(inbox(&fake, "wait_ms=100").await.is_empty());
    assert!(begun.elapsed() >= Duration::from_millis(100));
}

#[actix::test]
async fn what_the_courier_refuses_is_told() {
    let fake = Fake::default();
    *fake.refuse.lock().unwrap() = true;
    for path in ["inbox", "letters", "letters/22222222"] {
        let (status, body) = get(&fake, &format!("/api/v1/{path}")).await;
        assert_eq!((status.as_u16(), &body["error"]["why"]), (409, &json!("not today")), "{path}");
    }
    let (status, _) = post(&fake, "/api/v1/inbox/ack", json!({"letters": []})).await;
    assert_eq!(status, 409);
}

#[actix::test]
async fn a_conversation_has_both_sides_and_is_deleted() {
    let fake = Fake::default();
    fake.mail.arrive(bob_says(5, "hello"));
    fake.mail.arrive(samples::came(6, id(2), b"\xff\0"));
    let bob = id(2).to_string();
    let (status, body) = get(&fake, &format!("/api/v1/conversation/{bob}")).await;
    assert_eq!(status, 200, "{body}");
    let letters = body["letters"].as_array().unwrap();
    let sides: Vec<bool> = letters.iter().map(|l| l["sent"].as_bool().unwrap()).collect();
    assert_eq!(sides, [true, true, true, false, false], "{body:#}");
    assert_eq!((&letters[0]["text"], &letters[3]["text"]), (&json!("sent"), &json!("hello")));
    assert_eq!((&letters[4]["body_base64"], &body["older"]), (&json!("/wA="), &json!(null)));
    let (_, body) = get(&fake, &format!("/api/v1/conversation/{bob}?limit=1")).await;
    assert_eq!(body["letters"].as_array().unwrap().len(), 1);
    let older = body["older"].as_str().unwrap();
    let (_, body) = get(&fake, &format!("/api/v1/conversation/{bob}?before={older}")).await;
    assert_eq!(body["letters"].as_array().unwrap().len(), 3, "{body:#}");
    for wrong in ["nobody", "bob?before=x", "bob?before=1", "bob?limit=0", "bob?after=1"] {
        let (status, _) = get(&fake, &format!("/api/v1/conversation/{wrong}")).await;
        assert!([400, 404].contains(&status.as_u16()), "{wrong}: {status}");
    }

    let delete = async |body: Value| post(&fake, "/api/v1/letters/delete", body).await;
    for wrong in [
        json!({}),
        json!({"letters": []}),
        json!({"letters": ["1234567"]}),
        json!({"letters": ["no id at all"]}),
        json!({"with": "bob", "all": true}),
    ] {
        assert_eq!(delete(wrong.clone()).await.0, 400, "{wrong}");
    }
    assert_eq!(delete(json!({"letters": ["abcdef0123"]})).await.0, 404);
    let one = samples::letter_id(5).to_string();
    let (status, body) = delete(json!({"letters": [one[..8]]})).await;
    let counts = |deleted, withdrawn, asked, there| json!({"schema": 1, "deleted": deleted, "withdrawn": withdrawn, "asked": asked, "there": there});
    assert_eq!((status.as_u16(), body), (200, counts(1, 0, 0, 0)));
    assert_eq!(delete(json!({"letters": [one]})).await.0, 404, "it is gone");
    let (_, body) = delete(json!({"with": bob, "everywhere": true})).await;
    assert_eq!(body, counts(4, 1, 1, 0));
}

#[actix::test]
async fn a_conversation_is_searched_page_by_page_ignoring_case() {
    let fake = Fake::default();
    fake.mail.arrive(bob_says(5, "die TÜR"));
    fake.mail.arrive(samples::came(6, id(2), b"\xff\0"));
    let search = format!("/api/v1/conversation/{}?contains=", id(2));
    let (_, body) = get(&fake, &format!("{search}T%C3%BCr")).await;
    assert_eq!(body["letters"].as_array().unwrap().len(), 1, "{body:#}");
    assert_eq!(body["letters"][0]["text"], "die TÜR");
    let (_, body) = get(&fake, &format!("{search}absent&limit=1")).await;
    assert!(body["letters"] == json!([]) && body["older"].is_string(), "{body:#}");
    assert_eq!(get(&fake, &format!("{search}{}", "a".repeat(257))).await.0, 400);
}
