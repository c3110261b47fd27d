/* Selects and restores the buckets and versions below one path; see bucket_selection.h.
 *
 * The archives are replayed in order, but each version only in its last state, so that nothing is
 * deleted and no lock is stronger than it was in the end. If the data of a version is in a file
 * that a later archive has replaced, its archive is read once more for that file. */
#include "backup/restore/bucket_selection.h"

#include "backup/restore/bucket_restore.h"
#include "backup/restore/path_selection.h"
#include "client/spill_file.h"

#include <stdlib.h>

struct selected_version {
    int64_t created_ns;
    struct version_lock lock;
};

/* Formats "BUCKET/KEY//ID", a key of bucket_selection.versions, in `room`, and returns it. */
static const char *version_name(const char *bucket, const char *key, const struct version_id *id,
                                struct buf *room)
{
    char *path = path_join(bucket, key), text[VERSION_ID_TEXT_SIZE];
    version_id_format(id, text);
    room->size = 0;
    buf_append(room, path, strlen(path));
    buf_append(room, "//", 2);
    buf_append(room, text, strlen(text) + 1);
    free(path);
    return (const char *)buf_slice(room).data;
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
        const char *name = version_name(read.path, read.saved.key, &version->id, &room);
        path_map_put(&buckets->versions, slice_str(name), BYTES_OF(last));
    }
    /* As with files, an archive that deletes a whole selected bucket leaves its last state. */
    bool is_spared = is_valid && read.removed_count > 0 && selection->deleted_by == file &&
                     path_is_within(read.path, selection->path);
    for (size_t i = 0; is_valid && !is_spared && i < read.removed_count; i++)
        path_map_remove(&buckets->versions,
                        version_name(read.path, read.removed[i].key, &read.removed[i].id, &room));
    bucket_member_free(&read);
    buf_free(&room);
}

void bucket_selection_free(struct bucket_selection *buckets)
{
    path_map_free(&buckets->versions);
    map_free(&buckets->archives);
}

/* ---- replaying ---- */

struct replay {
    struct selection *selection;
    struct extraction *extraction;
    size_t file;
    /* Selected path -> uint64_t position of its last member in this archive. */
    struct path_map numbers;
    struct path_map late; /* a file's path -> the encoded S3 key that needs that file's data */
    struct map skipped;   /* set of the buckets whose versions cannot be restored */
};

/* Drops the key's versions that later archives remove, and gives the others their final locks. */
static void keep_last_state(const struct replay *replay, struct bucket_member *member)
{
    struct saved_key *saved = &member->saved;
    struct buf room = {0};
    size_t count = 0;
    for (size_t i = 0; i < saved->count; i++) {
        struct object_version *version = &saved->versions[i].version;
        const char *name = version_name(member->path, saved->key, &version->id, &room);
        struct selected_version last;
        bool stays = path_map_read(&replay->selection->buckets.versions, slice_str(name), &last,
                                   sizeof last) &&
                     last.created_ns == version->created_ns;
        saved->is_shown &= stays || i > 0;
        if (!stays)
            continue;
        version->lock = last.lock;
        saved->versions[count++] = saved->versions[i];
    }
    saved->count = count;
    buf_free(&room);
}

/* Queues the key's newest version for replay_late(), which reads its data from member `path`. */
static void postpone_newest(struct replay *replay, const char *path,
                            const struct bucket_member *member)
{
    struct saved_version newest = member->saved.versions[0];
    struct bucket_member key = {
        .kind = BUCKET_MEMBER_KEY,
        .path = member->path,
        .saved = {.key = member->saved.key, .versions = &newest, .count = 1}};
    struct buf contents = {0};
    newest.data = SAVED_FOLLOWS;
    bucket_member_encode(&key, &contents);
    path_map_put(&replay->late, slice_str(path), buf_slice(&contents));
    buf_free(&contents);
}

/* Returns true if `bucket` is selected whole or exists in the target; otherwise warns once.
 * Restoring a path inside a bucket must not make its target a bucket, which cannot be undone. */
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
    size_t archive = selection_archive_of(replay->selection, path);
    keep_last_state(replay, member);
    if (saved->count > 0 && saved->versions[0].data == SAVED_IN_FILE && archive != replay->file) {
        if (!path_map_has(&replay->late, path))
            postpone_newest(replay, path, member);
        saved->versions[0].data = SAVED_ELSEWHERE;
    }
    if (archive > replay->file) { /* the restored file is not the one that this member describes */
        saved->is_shown = false;
        saved->returned_ns = 0;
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
        bucket_restore_end_key(restore);
    if (!is_valid) {
        report_path(member->path, "not restored: it is malformed, or a newer toystore wrote it");
        replay->extraction->failures++;
    } else if (belongs_to_key ||
               (selects(replay->selection, &read) && has_place(replay, read.path))) {
        if (read.kind == BUCKET_MEMBER_KEY)
            prepare_key(replay, &read);
        if (!spill_has_failed())
            bucket_restore_decoded(restore, reader, &read);
    }
    bucket_member_free(&read);
}

static void replay_first(struct replay *replay, struct tar_reader *reader,
                         const struct member *member)
{
    if (member->kind == MEMBER_BUCKET)
        replay_member(replay, reader, member);
    else if (path_is_within(member->path, replay->selection->path))
        path_map_put(&replay->numbers, slice_str(member->path), BYTES_OF(member->number));
}

static void replay_late(struct replay *replay, struct tar_reader *reader,
                        const struct member *member)
{
    struct slice path = slice_str(member->path), contents;
    struct bucket_member key;
    uint64_t last;
    if (member->kind != MEMBER_FILE || !path_map_get(&replay->late, path, &contents) ||
        !path_map_read(&replay->numbers, path, &last, sizeof last) || last != member->number)
        return;
    bucket_member_decode_own(BUCKET_MEMBER_KEY, contents, &key);
    path_map_remove(&replay->late, member->path);
    struct bucket_member data = {.kind = BUCKET_MEMBER_DATA,
                                 .id = key.saved.versions[0].version.id};
    bucket_restore_decoded(replay->extraction->versions, reader, &key);
    bucket_restore_decoded(replay->extraction->versions, reader, &data);
}

static bool read_archive(struct replay *replay, enum verification verification,
                         void (*each)(struct replay *, struct tar_reader *, const struct member *))
{
    struct tar_reader *reader =
        tar_reader_open(replay->selection->files[replay->file], NULL, verification);
    struct member *member;
    if (reader == NULL)
        return false;
    while (extraction_can_continue(replay->extraction) &&
           (member = tar_reader_next(reader)) != NULL) {
        each(replay, reader, member);
        member_free(member);
    }
    bool intact = tar_reader_close(reader) && !spill_has_failed();
    bucket_restore_end_archive(replay->extraction->versions, intact);
    return intact;
}

static void fail_late(struct replay *replay)
{
    struct path_sorter late;
    path_map_sort(&replay->late, PATHS_PARENTS_FIRST, &late);
    while (path_sorter_next(&late)) {
        report_path(late.path, "a version was not restored: the archive lacks its data");
        replay->extraction->failures++;
    }
    path_sorter_clear(&late);
    path_map_free(&replay->late);
}

bool bucket_selection_extract(struct selection *selection, struct extraction *extraction,
                              enum verification verification)
{
    struct replay replay = {.selection = selection, .extraction = extraction};
    bool intact = true;
    for (; intact && replay.file < selection->file_count; replay.file++) {
        if (!map_get(&selection->buckets.archives, slice_of(&replay.file, sizeof replay.file)))
            continue;
        intact = read_archive(&replay, verification, replay_first) &&
                 (path_map_count(&replay.late) == 0 ||
                  read_archive(&replay, VERIFY_NOTHING, replay_late));
        fail_late(&replay);
        path_map_free(&replay.numbers);
    }
    map_free(&replay.skipped);
    return intact;
}
