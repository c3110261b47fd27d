/* changes_during_mount_handover: see changes_during_mount_handover.h. */
#include "fs/core/changes/changes_during_mount_handover.h"

#include "fs/core/changes/change_feed_priv.h"

#include <stdlib.h>

/* The entries of one directory as its watchers know them. */
struct baseline {
    struct map entries; /* key -> struct entry_state; without an op, it must be read in any case */
    bool is_complete;   /* false if `entries` has only part of the directory */
    int64_t since_ns;   /* when the directory was listed */
};

/* A listing of a watched directory, before a handover or for the comparison after it. */
struct gap_listing {
    struct change_feed *feed;
    struct slice directory;    /* key prefix of the directory being listed; owned */
    struct baseline *baseline; /* the entries listed so far; owned */
    uint64_t after;
    toystore_done_fn *done;
};

static void baseline_free(struct baseline *baseline)
{
    if (baseline == NULL)
        return;
    map_free_with_values(&baseline->entries);
    free(baseline);
}

void baselines_free(struct map *baselines)
{
    MAP_EACH(entry, baselines)
    baseline_free(entry->value);
    map_free(baselines);
    *baselines = (struct map){0};
}

static struct baseline *baseline_new(int64_t since_ns, bool is_complete)
{
    struct baseline *baseline = base_alloc(sizeof *baseline);
    *baseline = (struct baseline){.is_complete = is_complete, .since_ns = since_ns};
    return baseline;
}

static void baseline_put(struct baseline *baseline, struct slice key,
                         const struct entry_state *state)
{
    free(map_get(&baseline->entries, key));
    map_put(&baseline->entries, key, base_copy(state, sizeof *state));
}

static void listing_continue(struct gap_listing *listing)
{
    struct toystore_request request = {
        .type = TOYSTORE_LIST, .key = bytes_of(listing->directory), .after = listing->after};
    fs_submit(listing->feed->fs, &request, listing->done, listing);
}

static void listing_begin(struct change_feed *feed, struct slice directory,
                          struct baseline *baseline, toystore_done_fn *done)
{
    struct gap_listing *listing = base_alloc(sizeof *listing);
    *listing = (struct gap_listing){.feed = feed,
                                    .directory = slice_of(base_string(directory), directory.size),
                                    .baseline = baseline,
                                    .done = done};
    listing_continue(listing);
}

/* Calls `each` for the listed entries, and requests the next page. Returns false after the last. */
static bool listing_take(struct gap_listing *listing, const struct toystore_result *result,
                         void (*each)(struct gap_listing *listing, struct slice key,
                                      const struct entry_state *is))
{
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        const struct toystore_op *file = &entry->attributes.file;
        struct entry_state is = {.kind = entry->kind,
                                 .op = entry->op,
                                 .file = op_none(file) ? entry->op : *file,
                                 .attributes = entry->attributes};
        struct slice key;
        listing->after = entry->cookie;
        if (!entry_exists(&is) || name_join(listing->directory, slice_from(entry->name), &key) < 0)
            continue;
        each(listing, key, &is);
        slice_free(key);
    }
    bool has_more = result->more && result->entry_count > 0;
    if (has_more)
        listing_continue(listing);
    return has_more;
}

static void listing_free(struct gap_listing *listing)
{
    baseline_free(listing->baseline);
    slice_free(listing->directory);
    free(listing);
}

/* ---- in the old worker ---- */

static void note_entry(struct gap_listing *listing, struct slice key, const struct entry_state *is)
{
    struct entry_state was = *is;
    if (is->kind == TOYSTORE_REFERENCE) /* the attributes are in its file record */
        was.unknown_since_ns = listing->baseline->since_ns;
    baseline_put(listing->baseline, key, &was);
}

static void baseline_on_listed(void *arg, const struct toystore_result *result)
{
    struct gap_listing *listing = arg;
    struct change_feed *feed = listing->feed;
    if (listing_take(listing, result, note_entry))
        return;
    if (feed->paused_ns == listing->baseline->since_ns) {
        if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
            feed->gap_error = error_of(result);
        baseline_free(map_get(&feed->baselines, listing->directory));
        map_put(&feed->baselines, listing->directory, listing->baseline);
        listing->baseline = NULL;
    }
    listing_free(listing);
}

void change_feed_pause(struct change_feed *feed)
{
    baselines_free(&feed->baselines);
    feed->paused_ns = fs_wall_ns(feed->fs);
    feed->gap_error = 0;
    MAP_EACH(entry, &feed->followed)
    {
        const struct followed *followed = entry->value;
        if (followed->events != 0)
            listing_begin(feed, map_key(entry), baseline_new(feed->paused_ns, true),
                          baseline_on_listed);
    }
}

int change_feed_gap_error(const struct change_feed *feed)
{
    return feed->gap_error;
}

void change_feed_resume(struct change_feed *feed)
{
    baselines_free(&feed->baselines);
    feed->paused_ns = 0;
    events_resume(feed);
}

/* Makes the mount's next process compare the entry at `key` with `was`, whatever is listed. */
static void add_check(struct change_feed *feed, struct slice key, struct entry_state was)
{
    struct baseline *baseline = map_get(&feed->baselines, key_parent_of(key));
    if (baseline == NULL) {
        baseline = baseline_new(feed->paused_ns, false);
        map_put(&feed->baselines, key_parent_of(key), baseline);
    }
    was.op = (struct toystore_op){0};
    baseline_put(baseline, key, &was);
}

/* Returns the state of the event's directory entry as it was last reported to the watchers. */
static struct entry_state reported_state(const struct event *event)
{
    if (event->state != EVENT_KNOWN || event->left || event->written || event->changed)
        return event->was;
    return event->arrived ? (struct entry_state){.kind = TOYSTORE_TOMBSTONE} : event->is;
}

/* Adds the unreported changes to the saved listings, so that the next process reports them. */
static void add_unreported(struct change_feed *feed)
{
    MAP_EACH(entry, &feed->files) /* watched_files.c checks watched files, but no directories */
    {
        const struct inode *inode = ((struct watched_file *)entry->value)->inode;
        const struct seen *seen = &inode->seen;
        const struct followed *parent = followed_of(feed, inode_key(inode));
        if (seen->kind == TOYSTORE_DIRECTORY && !inode->gone && parent && parent->events == 0)
            add_check(feed, inode_key(inode),
                      (struct entry_state){
                          .kind = seen->kind, .file = seen->file, .attributes = seen->attributes});
    }
    LIST_ITEMS (const struct event, event, &feed->events, link)
        if (!event->check && event->previous == NULL)
            add_check(feed, event->key, reported_state(event));
}

/* ---- the state ---- */

static void entry_state_pass(struct state_io *io, struct entry_state *state)
{
    struct state_group group = state_begin(io);
    STATE_FIELD(io, state->kind);
    state_op(io, &state->op);
    state_op(io, &state->file);
    state_attributes(io, &state->attributes);
    STATE_FIELD(io, state->unknown_since_ns);
    state_end(io, group);
}

static void write_baseline(struct state_io *io, struct slice directory, struct baseline *baseline)
{
    struct state_group group = state_begin(io);
    state_bytes(io, directory);
    state_number(io, (uint64_t)baseline->since_ns);
    state_number(io, baseline->is_complete);
    state_count(io, baseline->entries.count);
    MAP_EACH(entry, &baseline->entries)
    {
        state_bytes(io, map_key(entry));
        entry_state_pass(io, entry->value);
    }
    state_end(io, group);
}

static void read_baseline(struct state_io *io, struct change_feed *feed)
{
    struct state_group group = state_begin(io);
    struct slice directory = state_bytes(io, slice_of(NULL, 0));
    int64_t since_ns = (int64_t)state_number(io, 0);
    struct baseline *baseline = baseline_new(since_ns, state_number(io, 0) != 0);
    for (size_t count = state_count(io, 0); count > 0; count--) {
        struct entry_state was = {0};
        struct slice key = state_bytes(io, slice_of(NULL, 0));
        entry_state_pass(io, &was);
        if (state_require(io, key.size > 0))
            baseline_put(baseline, key, &was);
    }
    baseline_free(map_get(&feed->gap, directory));
    map_put(&feed->gap, directory, baseline);
    state_end(io, group);
}

/* Prefers the previous handover's saved listings to new ones, if they were not compared yet. */
static void keep_uncompared(struct change_feed *feed)
{
    MAP_EACH(entry, &feed->gap)
    {
        const struct baseline *old = entry->value;
        if (map_get(&feed->followed, map_key(entry)) == NULL)
            continue;
        struct baseline *copy = baseline_new(old->since_ns, old->is_complete);
        MAP_EACH(name, &old->entries)
        baseline_put(copy, map_key(name), name->value);
        baseline_free(map_get(&feed->baselines, map_key(entry)));
        map_put(&feed->baselines, map_key(entry), copy);
    }
}

int64_t change_feed_state(struct state_io *io, struct change_feed *feed,
                          struct feed_watch **watches, size_t *watch_count)
{
    struct state_group group = state_begin(io);
    int64_t since_ns = (int64_t)state_number(io, (uint64_t)feed->paused_ns);
    STATE_FIELD(io, feed->top);
    *watch_count = state_count(io, *watch_count);
    if (state_is_read(io))
        *watches = base_alloc((*watch_count + 1) * sizeof **watches);
    for (size_t i = 0; i < *watch_count; i++) {
        STATE_FIELD(io, (*watches)[i].node);
        STATE_FIELD(io, (*watches)[i].events);
    }
    if (state_is_read(io)) {
        for (size_t count = state_count(io, 0); count > 0 && !io->has_failed; count--)
            read_baseline(io, feed);
    } else {
        keep_uncompared(feed);
        add_unreported(feed);
        state_count(io, feed->baselines.count);
        MAP_EACH(entry, &feed->baselines)
        write_baseline(io, map_key(entry), entry->value);
    }
    state_end(io, group);
    return since_ns;
}

/* ---- in the new worker ---- */

static void enqueue(struct change_feed *feed, struct slice key, int64_t time_ns,
                    struct entry_state was)
{
    static const struct toystore_op no_op;
    was.op = no_op; /* or a read that finds this version would wait for a newer one */
    event_enqueue(feed, key, (uint64_t)time_ns / 1000, &no_op, &was);
}

static void compare_entry(struct gap_listing *listing, struct slice key,
                          const struct entry_state *is)
{
    struct change_feed *feed = listing->feed;
    struct entry_state *was = map_remove(&listing->baseline->entries, key);
    bool is_same = was && op_equal(&was->op, &is->op);
    /* A write to a file record leaves no trace in the entry; see catch_up_entry(). */
    bool reads_record = is->kind == TOYSTORE_REFERENCE && feed->event_count < EVENTS_WAIT_MAX / 2;
    bool is_notified = reported_get(feed, key) != NULL;
    if ((!is_same || reads_record) && !is_notified && !session_equal(&is->op, &feed->session))
        enqueue(feed, key, is->attributes.ctime_ns,
                was ? *was : (struct entry_state){.kind = TOYSTORE_TOMBSTONE});
    free(was);
}

static void enqueue_rest(struct change_feed *feed, const struct baseline *baseline)
{
    MAP_EACH(entry, &baseline->entries)
    {
        if (reported_get(feed, map_key(entry)) == NULL)
            enqueue(feed, map_key(entry), baseline->since_ns, *(struct entry_state *)entry->value);
    }
}

static void comparison_on_listed(void *arg, const struct toystore_result *result)
{
    struct gap_listing *listing = arg;
    if (listing_take(listing, result, compare_entry))
        return;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        fs_log(listing->feed->fs, 1,
               "cannot list a watched directory after the handover, so inotify may miss files that "
               "other machines created during it; rescan the watched directories");
    enqueue_rest(listing->feed, listing->baseline);
    listing_free(listing);
}

bool gap_catch_up(struct change_feed *feed, struct slice directory)
{
    struct baseline *baseline = map_remove(&feed->gap, directory);
    if (baseline && baseline->is_complete) {
        listing_begin(feed, directory, baseline, comparison_on_listed);
        return true;
    }
    if (baseline)
        enqueue_rest(feed, baseline);
    baseline_free(baseline);
    return false;
}
