/* Selects and restores the buckets and versions below one path; see bucket_selection.h.
 *
 * The archives are replayed in order, but each version only in its last state, so that nothing is
 * deleted and no lock is stronger than it was in the end. If the data of a version is in a file
 * that a later archive has replaced, its archive is read once more for that file. */
#include "backup/bucket_selection.h"

#include "backup/bucket_restore.h"
#include "backup/selection.h"

#include <stdlib.h>

struct selected_version {
    int64_t created_ns;
    struct version_lock lock;
};

static struct slice version_name(const char *bucket, const char *key, const struct version_id *id,
                                 struct buf *room)
{
    char *path = path_join(bucket, key);
    room->size = 0;
    buf_append(room, path, strlen(path) + 1);
    buf_append(room, id->bytes, sizeof id->bytes);
    free(path);
    return buf_slice(room);
}

static bool selects(const struct selection *selection, const struct bucket_member *member)
{
    if (member->kind != BUCKET_MEMBER_KEY)
        return member->kind == BUCKET_MEMBER_SETTINGS &&
               path_is_within(member->path, selection->path);
    char *path = path_join(member->path, member->saved.key);
    bool is_selected = path_is_within(path, selection->path);
    free(path);
    return is_selected;
}

void bucket_selection_note(struct selection *selection, size_t file, struct tar_reader *reader,
                           const struct member *member)
{
    struct bucket_selection *buckets = &selection->buckets;
    struct bucket_member read;
    struct buf room = {0};
    bool is_valid = bucket_member_read(reader, member, &read);
    bool is_selected = is_valid && selects(selection, &read);
    if (!is_valid || is_selected) /* the replay reports a malformed one */
        map_put(&buckets->archives, slice_of(&file, sizeof file), buckets);
    for (size_t i = 0; is_selected && i < read.saved.count; i++) {
        const struct object_version *version = &read.saved.versions[i].version;
        struct selected_version last = {version->created_ns, version->lock};
        struct slice name = version_name(read.path, read.saved.key, &version->id, &room);
        free(map_remove(&buckets->versions, name));
        map_put(&buckets->versions, name, base_copy(&last, sizeof last));
    }
    /* As with files, an archive that deletes a whole selected bucket leaves its last state. */
    bool is_spared = is_valid && read.removed_count > 0 && selection->deleted_by == file &&
                     path_is_within(read.path, selection->path);
    for (size_t i = 0; is_valid && !is_spared && i < read.removed_count; i++)
        free(map_remove(&buckets->versions,
                        version_name(read.path, read.removed[i].key, &read.removed[i].id, &room)));
    buckets->has_versions = buckets->versions.count > 0;
    bucket_member_free(&read);
    buf_free(&room);
}

void bucket_selection_free(struct bucket_selection *buckets)
{
    map_free_with_values(&buckets->versions);
    map_free(&buckets->archives);
}

/* ---- replaying ---- */

struct replay {
    const struct selection *selection;
    struct extraction *extraction;
    size_t file;
    struct map numbers; /* selected path -> uint64_t, of its last member in this archive */
    struct map late;    /* path -> struct bucket_member, a key that needs that member's data */
    struct map skipped; /* a set of the buckets whose versions have no place */
};

/* Reduces a key to the versions that stay, with their last locks. */
static void keep_last_state(const struct replay *replay, struct bucket_member *member)
{
    struct saved_key *saved = &member->saved;
    struct buf room = {0};
    size_t count = 0;
    for (size_t i = 0; i < saved->count; i++) {
        struct object_version *version = &saved->versions[i].version;
        const struct selected_version *last =
            map_get(&replay->selection->buckets.versions,
                    version_name(member->path, saved->key, &version->id, &room));
        bool stays = last && last->created_ns == version->created_ns;
        saved->is_shown &= stays || i > 0;
        if (!stays)
            continue;
        version->lock = last->lock;
        saved->versions[count++] = saved->versions[i];
    }
    saved->count = count;
    buf_free(&room);
}

/* Returns a copy of a key with only its newest version, whose data is to follow. */
static struct bucket_member *newest_of(const struct bucket_member *member)
{
    struct bucket_member *copy = base_alloc(sizeof *copy);
    struct saved_version newest = member->saved.versions[0];
    struct buf bytes = {0};
    newest.data = SAVED_FOLLOWS;
    saved_key_encode(&(struct saved_key){.key = member->saved.key, .versions = &newest, .count = 1},
                     &bytes);
    struct cursor cursor = cursor_of(buf_slice(&bytes));
    bool valid = saved_key_decode(&cursor, &copy->saved);
    assert(valid);
    copy->kind = BUCKET_MEMBER_KEY;
    copy->path =
        (const char *)arena_copy(&copy->arena, slice_of(member->path, strlen(member->path) + 1))
            .data;
    buf_free(&bytes);
    return copy;
}

/* A path inside a bucket does not make its target a bucket, which could never be undone. */
static bool has_place(struct replay *replay, const char *bucket)
{
    if (path_is_within(bucket, replay->selection->path))
        return true;
    if (map_get(&replay->skipped, slice_str(bucket)))
        return false;
    if (bucket_restore_has_bucket(replay->extraction->versions, bucket))
        return true;
    report_path(replay->selection->path,
                "only its current files are restored, because the target is no S3 bucket with "
                "versioning; for its versions, restore the whole bucket");
    map_put(&replay->skipped, slice_str(bucket), replay);
    return false;
}

static void prepare_key(struct replay *replay, struct bucket_member *member)
{
    struct saved_key *saved = &member->saved;
    char *path = path_join(member->path, saved->key);
    keep_last_state(replay, member);
    if (saved->count > 0 && saved->versions[0].data == SAVED_IN_FILE &&
        !selection_takes(replay->selection, path, replay->file)) {
        if (map_get(&replay->late, slice_str(path)) == NULL)
            map_put(&replay->late, slice_str(path), newest_of(member));
        saved->versions[0].data = SAVED_ELSEWHERE;
    }
    free(path);
}

static void replay_member(struct replay *replay, struct tar_reader *reader,
                          const struct member *member)
{
    struct bucket_restore *restore = replay->extraction->versions;
    struct bucket_member read;
    bool is_valid = bucket_member_read(reader, member, &read);
    bool belongs_to_key = read.kind == BUCKET_MEMBER_DATA || read.kind == BUCKET_MEMBER_VOID;
    if (!is_valid || !belongs_to_key)
        bucket_restore_end_archive(restore, true); /* no later data belongs to the open key */
    if (!is_valid) {
        report_path(member->path, "not restored: it is malformed, or a newer toystore wrote it");
        replay->extraction->failures++;
    } else if (belongs_to_key ||
               (selects(replay->selection, &read) && has_place(replay, read.path))) {
        if (read.kind == BUCKET_MEMBER_KEY)
            prepare_key(replay, &read);
        bucket_restore_decoded(restore, reader, &read);
    }
    bucket_member_free(&read);
}

static void replay_first(struct replay *replay, struct tar_reader *reader,
                         const struct member *member)
{
    if (member->kind == MEMBER_BUCKET) {
        replay_member(replay, reader, member);
    } else if (path_is_within(member->path, replay->selection->path)) {
        free(map_remove(&replay->numbers, slice_str(member->path)));
        map_put(&replay->numbers, slice_str(member->path),
                base_copy(&member->number, sizeof member->number));
    }
}

static void replay_late(struct replay *replay, struct tar_reader *reader,
                        const struct member *member)
{
    const uint64_t *last = map_get(&replay->numbers, slice_str(member->path));
    if (member->kind != MEMBER_FILE || last == NULL || *last != member->number)
        return;
    struct bucket_member *key = map_remove(&replay->late, slice_str(member->path));
    if (key == NULL)
        return;
    struct bucket_member data = {.kind = BUCKET_MEMBER_DATA,
                                 .id = key->saved.versions[0].version.id};
    bucket_restore_decoded(replay->extraction->versions, reader, key);
    bucket_restore_decoded(replay->extraction->versions, reader, &data);
    free(key);
}

static bool read_archive(struct replay *replay, enum verification verification,
                         void (*each)(struct replay *, struct tar_reader *, const struct member *))
{
    struct tar_reader *reader =
        tar_reader_open(replay->selection->files[replay->file], NULL, verification);
    struct member *member;
    if (reader == NULL)
        return false;
    while (!store_io_failed(replay->extraction->io) && (member = tar_reader_next(reader)) != NULL) {
        each(replay, reader, member);
        member_free(member);
    }
    bool intact = tar_reader_close(reader);
    bucket_restore_end_archive(replay->extraction->versions, intact);
    return intact;
}

static void fail_late(struct replay *replay)
{
    char **paths = paths_sorted(&replay->late);
    for (char **path = paths; *path; path++) {
        bucket_member_free(map_get(&replay->late, slice_str(*path)));
        report_path(*path, "a version was not restored: the archive lacks its data");
        replay->extraction->failures++;
    }
    paths_free(paths);
    map_free_with_values(&replay->late);
}

bool bucket_selection_extract(const struct selection *selection, struct extraction *extraction,
                              enum verification verification)
{
    struct replay replay = {.selection = selection, .extraction = extraction};
    bool intact = true;
    for (; intact && replay.file < selection->file_count; replay.file++) {
        if (!map_get(&selection->buckets.archives, slice_of(&replay.file, sizeof replay.file)))
            continue;
        intact = read_archive(&replay, verification, replay_first) &&
                 (replay.late.count == 0 || read_archive(&replay, VERIFY_NOTHING, replay_late));
        fail_late(&replay);
        map_free_with_values(&replay.numbers);
    }
    map_free(&replay.skipped);
    return intact;
}
