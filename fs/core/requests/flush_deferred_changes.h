/* flush_deferred_changes: publishes the changes that a file system has acknowledged but put off, so
 * that a snapshot has them (protocol/snapshot-sealing.md#deferred-changes). These are files whose
 * close did not wait, the initial attributes of new files, and the times of directories. Reports to
 * the counters of quotas are put off too. */
#ifndef TOYSTORE_FS_CORE_REQUESTS_FLUSH_DEFERRED_CHANGES_H
#define TOYSTORE_FS_CORE_REQUESTS_FLUSH_DEFERRED_CHANGES_H

struct fs;

/* Calls `done` once the changes that `fs` and the other file systems of its process have deferred
 * so far are published, or have failed. Later changes do not delay it. Calls `done` exactly once,
 * never before returning. */
void deferred_publish(struct fs *fs, void (*done)(void *arg), void *arg);
/* Sends the pending quota usage reports of the process's file systems (quotas_gather()), and calls
 * `done` like deferred_publish(). */
void deferred_report_usage(struct fs *fs, void (*done)(void *arg), void *arg);

#endif
