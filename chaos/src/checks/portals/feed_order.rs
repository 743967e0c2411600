//! Order and form in which a feed lists the model's events.

use stampede_chaos_history::wire::portals::Seen;
use stampede_chaos_model::is_newer_type;
use stampede_chaos_proto::v1::Event;

/// Turns one portal's `events`, in the order in which they happened, into its feed.
pub(super) fn arrange(events: &mut Vec<Event>, seen: &[Seen]) {
    if is_all_unnumbered(seen) {
        events.retain(|event| !is_newer_type(&event.r#type));
        events.iter_mut().for_each(|event| event.sequence = 0);
    }
    events.sort_by_key(|event| {
        (event.position.unwrap_or_default().log_index, is_newer_type(&event.r#type))
    });
}

/// Whether the feeds were read only from release 0.3.0, which numbers no event.
fn is_all_unnumbered(seen: &[Seen]) -> bool {
    sequences(seen).max() == Some(0)
}

/// Whether a node of release 0.3.0 served any page.
pub(super) fn has_unnumbered_page(seen: &[Seen]) -> bool {
    sequences(seen).any(|sequence| sequence == 0)
}

fn sequences(seen: &[Seen]) -> impl Iterator<Item = u32> {
    seen.iter().filter_map(|seen| {
        let Seen::Page(page) = seen else { return None };
        page.events.first().map(|event| event.sequence)
    })
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::wire::portals::PortalFeedPage;

    use super::*;

    #[test]
    fn newer_types_come_last_in_their_entry_unless_the_release_lacks_them() {
        let paid = |sequence| Event { r#type: "order.paid".into(), sequence, ..Event::default() };
        let cancelled = Event { r#type: "order.cancelled".into(), ..paid(1) };
        let feed = |sequence| {
            let page = PortalFeedPage { portal: "a".into(), events: vec![paid(sequence)] };
            let mut events = vec![cancelled.clone(), paid(1)];
            arrange(&mut events, &[Seen::Page(page)]);
            events
        };
        assert_eq!(feed(1), [paid(1), cancelled.clone()]);
        assert_eq!(feed(0), [paid(0)]);
    }
}
