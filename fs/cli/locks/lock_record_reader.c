/* Reads the lock records with strict quorums, and drops the entries of retired sessions. Those stay
 * in a record until the file is locked again, but block no lock. After the first request that finds
 * no quorum, no other is started. */
#include "cli/locks/lock_listing_state.h"

#include "wire/session_start_day.h"

#include <stdio.h>

enum { READS_MAX = 64 }; /* in flight, and in a page of the listing */
enum { SESSIONS_PAGE = 1000 };

struct reader {
    struct lock_survey *survey;
    struct record_read {
        struct reader *reader;
        struct locked_file *file;
    } reads[READS_MAX];
    size_t count, pending;
    bool is_idle, has_more;
    uint64_t after;
    enum toystore_status failure;
    struct map sessions; /* session -> the address of `retired` or of `in_force` */
    char retired, in_force;
    struct buf ranges; /* struct session: the retired ranges of days */
    uint64_t ranges_after;
    bool has_all_ranges;
};

static bool is_working(const struct reader *reader)
{
    return reader->failure == TOYSTORE_OK && !store_io_failed(&reader->survey->io);
}

static void end_request(struct reader *reader, enum toystore_status status)
{
    if (status != TOYSTORE_OK && status != TOYSTORE_NOT_FOUND)
        reader->failure = status;
    reader->is_idle = --reader->pending == 0;
}

static void submit(struct reader *reader, struct toystore_request request, toystore_done_fn *done,
                   void *arg)
{
    struct store_face face = remote_face(reader->survey->io.remote);
    request.strict = 1;
    reader->pending++;
    reader->is_idle = false;
    if (face.submit(face.arg, &request, done, arg) < 0)
        end_request(reader, TOYSTORE_INVALID);
}

static void add_read(struct reader *reader, struct slice id)
{
    struct locked_file *file = survey_file(reader->survey, id);
    if (file != NULL)
        reader->reads[reader->count++] = (struct record_read){reader, file};
}

static void list_on_page(void *arg, const struct toystore_result *result)
{
    struct reader *reader = arg;
    for (size_t i = 0; i < min_size(result->entry_count, READS_MAX); i++) {
        reader->after = result->entries[i].cookie;
        add_read(reader, slice_from(result->entries[i].name));
    }
    reader->has_more = result->entry_count > (result->more ? 0 : READS_MAX);
    end_request(reader, result->status);
}

static void read_on_record(void *arg, const struct toystore_result *result)
{
    const struct record_read *read = arg;
    struct locked_file *file = read->file;
    file->has_record = result->status == TOYSTORE_NOT_FOUND;
    if (result->status == TOYSTORE_OK && result->version_count > 0) {
        file->has_record =
            lock_record_decode(slice_from(result->versions[0].value), &file->record) == 0;
        if (!file->has_record)
            survey_note_gap(read->reader->survey,
                            "the lock record of inode %llu is corrupt or has a newer format",
                            (unsigned long long)ino_of(&file->file));
    }
    end_request(read->reader, result->status);
}

static void read_records(struct reader *reader)
{
    for (size_t i = 0; i < reader->count; i++) {
        struct file_key key;
        file_lock_key(&key, &reader->reads[i].file->file);
        submit(reader, (struct toystore_request){.type = TOYSTORE_GET, .key = client_key(key.text)},
               read_on_record, &reader->reads[i]);
    }
    store_io_run(&reader->survey->io, &reader->is_idle);
    reader->count = 0;
}

struct session_read {
    struct reader *reader;
    struct slice session;
};

static void read_on_session(void *arg, const struct toystore_result *result)
{
    const struct session_read *read = arg;
    struct reader *reader = read->reader;
    map_put(&reader->sessions, read->session,
            result->status == TOYSTORE_OK ? &reader->retired : &reader->in_force);
    end_request(reader, result->status);
}

static void ranges_on_page(void *arg, const struct toystore_result *result)
{
    struct reader *reader = arg;
    for (size_t i = 0; i < result->entry_count; i++) {
        struct slice name = slice_from(result->entries[i].name);
        struct session session = {0};
        reader->ranges_after = result->entries[i].cookie;
        for (size_t at = 0; name.size == 2 * sizeof session && at < name.size; at++)
            session.bytes[at / 2] =
                (uint8_t)(session.bytes[at / 2] << 4 | (hex_value(name.data[at]) & 15));
        if (session_is_range(&session))
            buf_append(&reader->ranges, &session, sizeof session);
    }
    reader->has_all_ranges = !result->more;
    end_request(reader, result->status);
}

/* Returns true if the session has no record because a retired range stands for it. */
static bool is_in_range(struct reader *reader, const struct session *session)
{
    while (session_day(session) != SESSION_UNDATED && !reader->has_all_ranges &&
           is_working(reader)) {
        struct toystore_request list = {.type = TOYSTORE_LIST,
                                        .key = {KEY_SESSIONS, strlen(KEY_SESSIONS) - 1},
                                        .after = reader->ranges_after,
                                        .limit = SESSIONS_PAGE};
        submit(reader, list, ranges_on_page, reader);
        store_io_run(&reader->survey->io, &reader->is_idle);
    }
    struct slice ranges = buf_slice(&reader->ranges);
    for (size_t at = 0; at < ranges.size; at += sizeof *session)
        if (session_range_covers((const struct session *)(ranges.data + at), session))
            return true;
    return false;
}

/* Returns true if the cluster has retired `session`. Only reads its record, because a
 * TOYSTORE_ENDED request would make the nodes retire a silent session. */
static bool is_retired(struct reader *reader, struct slice session)
{
    if (map_get(&reader->sessions, session) == NULL && is_working(reader)) {
        char key[FILE_KEY_SIZE_MAX];
        struct session_read read = {reader, session};
        snprintf(key, sizeof key, KEY_SESSIONS "%s", quote_hex(session));
        submit(reader, (struct toystore_request){.type = TOYSTORE_GET, .key = client_key(key)},
               read_on_session, &read);
        store_io_run(&reader->survey->io, &reader->is_idle);
    }
    return map_get(&reader->sessions, session) == &reader->retired ||
           is_in_range(reader, (const struct session *)session.data);
}

static void drop_retired(struct reader *reader, struct lock_record *record)
{
    size_t kept = 0;
    for (size_t i = 0; i < record->count; i++)
        if (!is_retired(reader, slice_of(record->items[i].session, SESSION_SIZE)))
            record->items[kept++] = record->items[i];
    record->count = kept;
}

void survey_read_records(struct lock_survey *survey)
{
    struct reader reader = {.survey = survey, .is_idle = true, .has_more = !survey->only[0]};
    add_read(&reader, slice_str(survey->only));
    read_records(&reader);
    while (reader.has_more && is_working(&reader)) {
        struct toystore_request list = {.type = TOYSTORE_LIST,
                                        .key = {KEY_LOCKS, strlen(KEY_LOCKS) - 1},
                                        .after = reader.after,
                                        .limit = READS_MAX};
        submit(&reader, list, list_on_page, &reader);
        if (store_io_run(&survey->io, &reader.is_idle))
            read_records(&reader);
    }
    MAP_EACH(entry, &survey->files)
    {
        drop_retired(&reader, &((struct locked_file *)entry->value)->record);
    }
    survey->has_all_records = is_working(&reader);
    if (!survey->has_all_records) {
        survey_note_gap(survey, "cannot read the lock records: %s; see toystore status",
                        reader.failure != TOYSTORE_OK ? toystore_status_meaning(reader.failure)
                                                      : remote_error(survey->io.remote));
        store_io_give_up(&survey->io);
    }
    map_free(&reader.sessions);
    buf_free(&reader.ranges);
}
