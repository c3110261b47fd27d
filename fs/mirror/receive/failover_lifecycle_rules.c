/* Reports or activates the buckets' lifecycle rules after a failover; see receive_buckets.h. */
#include "mirror/receive/receive_buckets.h"

#include "buckets/import.h"
#include "mirror/bucket_io.h"
#include "vfs/trusted_expiry_clock.h"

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
    struct store_face face = remote_face(run->client->remote);
    struct clock_reading reading = {0};
    trusted_clock_read(&face, clock_on_read, &reading);
    run_until(run, &reading.reply.done);
    if (reading.reply.error < 0 && reading.reply.error != -ENOENT)
        run_stop(client_exit_of_errno(reading.reply.error), "the trusted clock", "%s",
                 reading.reply.why);
    reply_clear(&reading.reply);
    return reading.now_ns;
}

void buckets_promote(const struct run *run)
{
    struct import_outcome outcome = {0};
    struct scanned_tree live;
    if (read_clock(run) == 0)
        return;
    trees_open_live(&live, run, VFS_QUOTAS_COUNT);
    live.damage = DAMAGE_HIDES;
    if (trees_find_directory(&live, run->directory))
        scanned_tree_scan(&live, NULL);
    for (size_t i = 0; i < entry_list_count(&live.tree.buckets); i++) {
        uint32_t entry = entry_list_at(&live.tree.buckets, i);
        struct import import = {.bucket = bucket_of_entry(&live, entry), .outcome = &outcome};
        struct bucket_settings settings;
        bucket_read_settings(&import.bucket, &settings);
        bucket_require(&import.bucket, NULL);
        if (settings.lifecycle_paused && run->options->lifecycle)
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
