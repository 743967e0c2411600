//! Scrub of the target by the leader: finds objects that have the right size and the wrong content.
//!
//! Each round reads a bounded share of the newest backup's files and of the segments after it, and
//! the next round continues from there.

use stampede_base::clock;
use stampede_base::exit::Failure;
use stampede_net::Throttle;
use tokio::time::sleep;

use super::super::files;
use super::Tasks;
use super::checks::Survey;
use crate::limits::{BACKUP_POLL_INTERVAL, BACKUP_SCRUB_BYTES, BACKUP_SCRUB_OBJECTS_MAX};

impl Tasks<'_> {
    pub(super) async fn keep_scrubbing(&self) {
        // Start at an arbitrary object, so that frequent restarts do not leave some objects unread.
        let start = usize::try_from(clock::unix_ms()).unwrap_or(0);
        let mut cursors = [start; 2];
        loop {
            sleep(BACKUP_POLL_INTERVAL).await;
            if let Some(survey) =
                self.last_survey().filter(|survey| self.leads() && !survey.backups.is_empty())
            {
                self.scrub(&survey, &mut cursors).await;
                drop(survey);
                sleep(self.settings.check_interval).await;
            }
        }
    }

    async fn scrub(&self, survey: &Survey, [next_file, next_segment]: &mut [usize; 2]) {
        let Some(newest) = survey.backups.last() else { return };
        let mut throttle = Throttle::new(self.schedule.bytes_per_second);
        for file in share(&newest.manifest.files, next_file, |file| file.size_bytes) {
            let read = files::read(&survey.target, newest, file, &mut throttle, |_| Ok(())).await;
            self.note(survey, newest.file_key(file), read).await;
        }
        for segment in share(&survey.segments, next_segment, |segment| segment.size_bytes) {
            throttle.admit(segment.size_bytes).await;
            self.note(
                survey,
                segment.key(),
                segment.check(&survey.target, &survey.owner.cluster_id).await,
            )
            .await;
        }
    }

    /// Records whether the object `key` is damaged. An unreadable object, such as one in an
    /// archival storage class, counts as damaged too. If the whole target is unavailable, the
    /// object's state stays unchanged.
    async fn note(&self, survey: &Survey, key: String, read: Result<(), Failure>) {
        let has_changed = match read {
            Ok(()) => self.damaged.borrow_mut().remove(&key),
            Err(_) if self.owner_of(&survey.target).await.is_err() => true,
            Err(Failure { message, .. }) => {
                let is_new = self.damaged.borrow_mut().insert(key);
                if is_new {
                    tracing::warn!(
                        event = "backup_object_damaged",
                        reason = message,
                        "an object of the target is damaged"
                    );
                }
                is_new
            }
        };
        if has_changed {
            self.is_check_due.set(true);
        }
    }
}

/// Returns the objects of one round, and moves `cursor` past them.
fn share<'a, T>(
    objects: &'a [T],
    cursor: &mut usize,
    size_bytes: impl Fn(&T) -> u64,
) -> Vec<&'a T> {
    let mut share = Vec::new();
    let mut bytes = 0;
    while share.len() < objects.len().min(BACKUP_SCRUB_OBJECTS_MAX) && bytes < BACKUP_SCRUB_BYTES {
        *cursor %= objects.len();
        share.push(&objects[*cursor]);
        bytes = size_bytes(&objects[*cursor]).saturating_add(bytes);
        *cursor += 1;
    }
    share
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_are_bounded_and_reach_every_object() {
        let sizes = [BACKUP_SCRUB_BYTES, 1, 2, BACKUP_SCRUB_BYTES + 1];
        let mut cursor = 5;
        let mut round =
            || share(&sizes, &mut cursor, |size| *size).into_iter().copied().collect::<Vec<_>>();
        assert_eq!([round(), round()], [&sizes[1..], &sizes[..1]]);
        assert!(share(&[0; 0], &mut cursor, |size| *size).is_empty());
    }
}
