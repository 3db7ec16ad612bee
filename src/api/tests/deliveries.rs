//! Tests of the search for tickets in received messages.

use kith_pieces::ticket::Ticket;

use super::*;
use crate::files::deliveries::tickets_from;

#[actix::test]
async fn a_conversation_is_searched_from_its_start_again_only_after_a_deletion() {
    let fake = Fake::default();
    let context = context(services(&fake), &Drain::default());
    let send = |seed: u8, name: &str| {
        let ticket = Ticket { bytes: 5, ..Ticket::from(samples::file(seed)) };
        fake.mail.arrive(bob_says(seed, &format!("{name} (5 B)\n{ticket}")));
    };
    let names_and_searches = async || {
        let received = fake.mail.came.lock().unwrap().len() as u64;
        let tickets = tickets_from(&context, id(2), received, 0).await.unwrap();
        let names: Vec<String> = tickets.into_iter().map(|sent| sent.name).collect();
        let asked = fake.asked.lock().unwrap();
        (names.join(" "), asked.iter().filter(|asked| asked.ends_with(" 0 1000")).count())
    };
    send(1, "a");
    assert_eq!(names_and_searches().await, ("a".into(), 1));
    assert_eq!(names_and_searches().await, ("a".into(), 1));
    send(2, "b");
    assert_eq!(names_and_searches().await, ("a b".into(), 1));
    // One message arrives and one is deleted, so their number is the same.
    send(3, "c");
    fake.mail.came.lock().unwrap().remove(0);
    assert_eq!(names_and_searches().await, ("b c".into(), 2));
    fake.mail.came.lock().unwrap().remove(0);
    assert_eq!(names_and_searches().await, ("c".into(), 3));
}
