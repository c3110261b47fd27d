/* What a receiver does with its buckets without a sender; see receive_buckets.h. */
#include "cli/mirror/receive/receive_buckets.h"

#include "cli/buckets/import.h"
#include "cli/mirror/bucket_io.h"
#include "cli/mirror/receive/receiver_lock.h"
#include "vfs/trusted_clock.h"

struct clock_reading {
    struct reply reply;
    int64_t now_ns;
};

static void clock_on_read(void *arg, int error, const char *why, const struct trusted_time *time)
{
    struct clock_reading *reading = arg;
    reading->now_ns = time ? time->earliest_ns : 0;
    reply_store(&reading->reply, &(struct vfs_result){.error = error, .why = why});
}

/* Returns the trusted time, or 0 if no bucket has ever had locks or rules. */
static int64_t read_clock(const struct run *run)
{
    struct store_face face = remote_face(run->cli->remote);
    struct clock_reading reading = {0};
    trusted_clock_read(&face, clock_on_read, &reading);
    run_until(run, &reading.reply.done);
    if (reading.reply.error < 0 && reading.reply.error != -ENOENT)
        run_stop(cli_exit_of_errno(reading.reply.error), "the trusted clock", "%s",
                 reading.reply.why);
    reply_clear(&reading.reply);
    return reading.now_ns;
}

/* ---- buckets that a plan removes ---- */

struct clearing {
    const struct run *run;
    int64_t now_ns;
    struct import import;
};

static void stop_if_locked(void *arg, const struct saved_key *saved)
{
    const struct clearing *clearing = arg;
    const struct bucket *bucket = &clearing->import.bucket;
    for (size_t i = 0; i < saved->count; i++) {
        const struct object_version *version = &saved->versions[i].version;
        if (!version_lock_holds(&version->lock, clearing->now_ns, false))
            continue;
        bucket_report(bucket, saved->key, &version->id, "not deleted, because it is locked here");
        run_stop(
            EXIT_NO, bucket->path,
            "this S3 bucket is to be deleted, but has locked versions on the receiver, which keeps "
            "its last cut; if the deletion was intended, move the bucket out of the mirror, and "
            "run "
            "toystore receive with --discard-changes");
    }
}

static void remove_versions(void *arg, const struct saved_key *saved)
{
    struct clearing *clearing = arg;
    for (size_t i = saved->count; i-- > 0;) {
        receiver_lock_require(clearing->run->lock);
        if (!import_remove(&clearing->import, saved->key, &saved->versions[i].version.id))
            run_stop(EXIT_NO, clearing->import.bucket.path, "cannot delete its versions");
    }
}

static void each_removed_key(const struct comparison *comparison,
                             void (*visit)(void *arg, const struct saved_key *saved))
{
    struct import_outcome outcome = {0};
    struct clearing clearing = {.run = comparison->found->run, .import.outcome = &outcome};
    for (struct found_id id = {1}; id.at < comparison->found->tree.count; id.at++) {
        if (!tree_is_bucket(&comparison->found->tree, id.at) ||
            plan_exists(comparison_object(comparison, id)))
            continue;
        clearing.now_ns = read_clock(clearing.run);
        clearing.import.bucket = bucket_of_entry(comparison->found, id.at);
        bucket_each_key(&clearing.import.bucket, visit, &clearing);
        bucket_of_entry_close(&clearing.import.bucket);
    }
}

void buckets_clear_removed(const struct comparison *comparison)
{
    each_removed_key(comparison, stop_if_locked);
    each_removed_key(comparison, remove_versions);
}

/* ---- promotion ---- */

void buckets_promote(const struct run *run)
{
    struct import_outcome outcome = {0};
    struct scanned_tree live;
    if (read_clock(run) == 0)
        return;
    scanned_tree_open_live(&live, run, VFS_QUOTAS_COUNT);
    live.damage = DAMAGE_HIDES;
    if (scanned_tree_find(&live, run->directory))
        scanned_tree_scan(&live, NULL);
    for (uint32_t entry = 0; entry < live.tree.count; entry++) {
        if (!tree_is_bucket(&live.tree, entry))
            continue;
        struct import import = {bucket_of_entry(&live, entry), &outcome};
        struct bucket_settings settings;
        bucket_read_settings(&import.bucket, &settings);
        bucket_require(&import.bucket, NULL);
        if (settings.lifecycle_paused && run->cli->lifecycle)
            import_activate_rules(&import);
        else if (settings.lifecycle_paused)
            bucket_report(
                &import.bucket, NULL, NULL,
                "its lifecycle rules are disabled; to let them delete objects, repeat this "
                "command with --lifecycle");
        bucket_of_entry_close(&import.bucket);
    }
    scanned_tree_close(&live);
    if (outcome.failures > 0)
        run_stop(EXIT_NO, run->directory,
                 "not all lifecycle rules are active; repeat this command");
}
