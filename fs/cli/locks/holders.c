/* Asks the mounts for their locks, and makes the rows of each file.
 *
 * A mount's own list replaces its entries in a lock record. It does not count if the record lacks
 * the mount, which may have lost its locks without knowing it yet. The entries of a mount that
 * gives no list become rows as they are. */
#include "cli/child_process_jobs.h"
#include "cli/locks/lock_listing_state.h"

#include <stdio.h>
#include <stdlib.h>

REPORT_DEFINE(holder_answer)

enum { ASK_MS = 30000 };

struct question {
    struct holder *holder;
    /* Id of the only file to ask about; "" for all files; NULL to ask for no locks. */
    const char *only;
};

/* ---- in a child process, whose exit frees the reports ---- */

static void add_mount_point(struct store_client *client, struct holder_answer *answer)
{
    const struct load_report *load = CLIENT_FETCH(load_report, client, "load", "");
    for (size_t i = 0; load != NULL && i < load->sources.count; i++)
        if (field_is(load->sources.items[i].kind, "mount"))
            answer->mount = known_bytes(load->sources.items[i].name);
}

static int add_files(struct store_client *client, const char *only, struct holder_answer *answer)
{
    const char *from = only;
    do {
        struct locks_report *page = CLIENT_FETCH(locks_report, client, "locks", from);
        if (page == NULL && *remote_error(client->remote) == '\0')
            return job_fail("it runs an older release, or is starting or stopping");
        if (page == NULL)
            return client->exit_status;
        FOR_ITEMS (file, page->files)
            *REPORT_APPEND(report_arena(page), &answer->files) = *file;
        from = page->next;
    } while (from[0] != '\0' && only[0] == '\0');
    return EXIT_DONE;
}

static int ask_holder(const void *arg)
{
    const struct question *question = arg;
    const struct roster_member *member = question->holder->member;
    struct store_client client;
    if (!roster_connect(member, &client) || roster_status(member, &client) == NULL)
        return EXIT_NO_QUORUM;
    struct holder_answer answer = {0};
    struct buf text = {0};
    add_mount_point(&client, &answer);
    int status = question->only ? add_files(&client, question->only, &answer) : EXIT_DONE;
    REPORT_ENCODE(holder_answer, &text, &answer);
    fwrite(buf_slice(&text).data, 1, text.size, stdout);
    return status;
}

/* ---- asking ---- */

static void read_holders(struct lock_survey *survey, struct map *by_session)
{
    if (survey->io.state != STORE_IO_DISCONNECTED && !roster_read(survey->client, &survey->roster))
        survey_note_gap(survey, "the node has not listed its members");
    if (*remote_error(survey->io.remote) != '\0')
        survey->io.state = STORE_IO_DISCONNECTED;
    survey->holders = base_alloc((survey->roster.count + 1) * sizeof *survey->holders);
    for (size_t i = 0; i < survey->roster.count; i++) {
        survey->holders[i].member = &survey->roster.members[i];
        map_put(by_session, slice_str(survey->roster.members[i].session), &survey->holders[i]);
    }
}

static const char *session_text(const struct lock_entry *entry)
{
    return quote_hex(slice_of(entry->session, sizeof entry->session));
}

/* Marks the members that the records name as silent, until they answer. Returns false if any member
 * may hold a lock: during a handover, the records have a session that is no member's. */
static bool mark_holders(struct lock_survey *survey, const struct map *by_session)
{
    bool knows_all = survey->has_all_records;
    MAP_EACH(entry, &survey->files)
    {
        const struct lock_record *record = &((struct locked_file *)entry->value)->record;
        for (size_t i = 0; i < record->count; i++) {
            struct holder *holder = map_get(by_session, slice_str(session_text(&record->items[i])));
            if (holder != NULL)
                holder->state = HOLDER_SILENT;
            knows_all = knows_all && holder != NULL;
        }
    }
    return knows_all;
}

static void ask_holders(struct lock_survey *survey, bool asks_all, const char *only)
{
    struct question *questions = base_alloc((survey->roster.count + 1) * sizeof *questions);
    struct jobs jobs = {0};
    for (size_t i = 0; i < survey->roster.count; i++) {
        struct holder *holder = &survey->holders[i];
        if (holder->state == HOLDER_UNASKED && !asks_all)
            continue;
        questions[jobs.count] = (struct question){holder, only};
        jobs_add(&jobs, holder->member->name, ask_holder, &questions[jobs.count]);
    }
    jobs_run(&jobs, ASK_MS);
    for (size_t i = 0; i < jobs.count; i++) {
        const struct job *job = &jobs.items[i];
        struct holder *holder = ((const struct question *)job->arg)->holder;
        holder->answer = REPORT_DECODE(holder_answer, buf_slice(&job->output));
        holder->state = holder->answer == NULL     ? HOLDER_SILENT
                        : job->status == EXIT_DONE ? HOLDER_LISTED
                                                   : HOLDER_ANSWERED;
        holder->failure = base_string(slice_str(job_failure(job)));
    }
    jobs_free(&jobs);
    free(questions);
}

/* ---- rows ---- */

static void add_row(struct locked_file *file, struct lock_row row)
{
    file->rows = base_realloc(file->rows, (file->row_count + 1) * sizeof *file->rows);
    file->rows[file->row_count++] = row;
}

/* Returns true if the record had an entry of one of the sessions. */
static bool remove_entries(struct lock_record *record, struct text_list sessions)
{
    size_t before = record->count;
    record->count = 0;
    for (size_t i = 0; i < before; i++)
        if (!list_has_text(sessions, session_text(&record->items[i])))
            record->items[record->count++] = record->items[i];
    return record->count < before;
}

static void take_listed_file(struct lock_survey *survey, struct holder *holder,
                             const struct locked_file_info *listed)
{
    FOR_ITEMS (directory, listed->directories)
        map_put(&survey->directories, directory->prefix, directory);
    struct locked_file *file = survey_file(survey, slice_str(listed->id));
    if (file == NULL)
        return;
    file->hint = listed;
    bool holds = remove_entries(&file->record, listed->sessions) ||
                 (!file->has_record && !survey->has_all_records);
    FOR_ITEMS (item, listed->locks) {
        struct lock lock = {.flock = item->flock,
                            .exclusive = item->exclusive,
                            .first = item->first,
                            .last = item->last,
                            .pid = (uint32_t)item->pid};
        if (item->waits || holds)
            add_row(file, (struct lock_row){item->waits ? LOCK_WANTED : LOCK_HELD, lock, holder});
    }
}

static void take_entries(struct locked_file *file, const struct map *by_session)
{
    for (size_t i = 0; i < file->record.count; i++) {
        const struct lock_entry *entry = &file->record.items[i];
        struct holder *holder = map_get(by_session, slice_str(session_text(entry)));
        /* A mount that does not list the file has released it since the record was read. */
        if (holder == NULL || holder->state != HOLDER_LISTED || entry->what == LOCK_HELD)
            add_row(file, (struct lock_row){entry->what, entry->lock, holder});
    }
}

void survey_ask_holders(struct lock_survey *survey)
{
    struct map by_session = {0};
    read_holders(survey, &by_session);
    ask_holders(survey, !mark_holders(survey, &by_session), survey->only);
    for (size_t i = 0; i < survey->roster.count; i++) {
        const struct holder_answer *answer = survey->holders[i].answer;
        for (size_t k = 0; answer != NULL && k < answer->files.count; k++)
            take_listed_file(survey, &survey->holders[i], &answer->files.items[k]);
    }
    MAP_EACH(entry, &survey->files)
    {
        take_entries(entry->value, &by_session);
    }
    map_free(&by_session);
}

void survey_ask_keepers(struct lock_survey *survey)
{
    struct map by_session = {0};
    read_holders(survey, &by_session);
    MAP_VALUES (struct kept_file, kept, &survey->kept) {
        const char *session = quote_hex(slice_of(kept->session.bytes, SESSION_SIZE));
        kept->holder = map_get(&by_session, slice_str(session));
        if (kept->holder != NULL)
            kept->holder->state = HOLDER_SILENT;
    }
    ask_holders(survey, false, NULL);
    map_free(&by_session);
}
