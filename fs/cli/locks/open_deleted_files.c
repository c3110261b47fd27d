/* Joins garbage with the announcements that keep it, for `toystore locks --open`
 * (protocol/open-files.md#announcing). Garbage that no announcement keeps only waits for its
 * deletion, and gets no row. */
#include "cli/locks/garbage_list_reader.h"
#include "cli/locks/lock_listing_state.h"

static void add_keeper(struct lock_survey *survey, const struct garbage_item *item,
                       const struct session *session)
{
    uint8_t id[sizeof item->file.sequence + 2 * (size_t)SESSION_SIZE];
    memcpy(id, session->bytes, SESSION_SIZE);
    memcpy(id + SESSION_SIZE, item->file.session.bytes, SESSION_SIZE);
    memcpy(id + 2 * (size_t)SESSION_SIZE, &item->file.sequence, sizeof item->file.sequence);
    struct kept_file *kept = map_get(&survey->kept, slice_of(id, sizeof id));
    if (kept == NULL) {
        kept = arena_alloc(&survey->arena, sizeof *kept);
        *kept =
            (struct kept_file){.file = op_to_public(item->file), .session = *session, .key = ""};
        map_put(&survey->kept, slice_of(id, sizeof id), kept);
    }
    if (kept->key[0] == '\0' && item->key.size > 0)
        kept->key = arena_string(&survey->arena, item->key);
    kept->bytes += min_u64(item->bytes, INT64_MAX - kept->bytes);
}

void survey_add_kept(struct lock_survey *survey, const struct garbage_item *item)
{
    size_t count;
    const struct census_list *lists = census_lists(remote_face(survey->io.remote).census, &count);
    struct map seen = {0}; /* a set of sessions, each of which may have the file in several lists */
    for (const struct census_list *list = lists; count > 0; list++, count--) {
        struct slice session = slice_of(list->id.session.bytes, SESSION_SIZE);
        if (!census_list_keeps(list, &item->file, garbage_versions(item)) ||
            map_get(&seen, session) != NULL)
            continue;
        map_put(&seen, session, survey);
        add_keeper(survey, item, &list->id.session);
    }
    map_free(&seen);
}

static void survey_on_garbage(void *arg, const struct op_id *list, const struct garbage_item *item)
{
    (void)list;
    survey_add_kept(arg, item);
}

void survey_read_kept(struct lock_survey *survey)
{
    const char *failure = garbage_read_census(&survey->io);
    if (failure == NULL)
        failure = garbage_read_all(&survey->io, survey_on_garbage, survey);
    if (failure == NULL)
        return;
    survey_note_gap(survey,
                    "cannot read the lists of open and deleted files: %s; see toystore status",
                    failure);
    store_io_give_up(&survey->io);
}
