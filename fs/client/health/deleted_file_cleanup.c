/* deleted_file_cleanup: see deleted_file_cleanup.h. If any read fails, the file stays. The ordinary
 * cleanup reads the record and its names again, so a file that has got a name meanwhile stays too.
 */
#include "client/health/deleted_file_cleanup.h"

#include "client/client.h"
#include "client/losses/unrecorded_losses.h"
#include "client/losses/loss_record.h"
#include "client/files/blocking_store_io.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/identity/inline_file_identity.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/key.h"
#include "vfs/vfs_priv.h"
#include "wire/hard_link_list.h"

#include <stdlib.h>

struct reading {
    struct arena arena;
    struct slice value, extra; /* the key's value and extra data; empty unless it has one version */
};

static void reading_on_result(void *arg, const struct toystore_result *result)
{
    struct reading *reading = arg;
    if ((result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) || result->sloppy ||
        result->version_count != 1)
        return;
    reading->value = arena_copy(&reading->arena, slice_public(result->versions->value));
    reading->extra = arena_copy(&reading->arena, slice_public(result->versions->extra));
}

static void read_key(struct remote *remote, struct slice key, struct reading *reading)
{
    const struct toystore_request get = {
        .type = TOYSTORE_GET, .key = slice_to_public(key), .strict = 1};
    reading->value = reading->extra = slice_str("");
    remote_call(remote, &get, reading_on_result, reading);
}

/* Returns true if each name in a file record was unlinked or renamed, and at least one unlinked. */
static bool is_deleted(struct remote *remote, struct slice record_key)
{
    struct toystore_op file = op_to_public(key_file(record_key));
    struct reading reading = {0};
    struct file_names names = {0};
    bool has_removal = false;
    read_key(remote, record_key, &reading);
    bool is_explained = file_names_open(&reading.arena, reading.value, &names) == 0;
    for (size_t i = 0; is_explained && i < names.count; i++) {
        struct slice to;
        read_key(remote, names.items[i].key, &reading);
        if (moves_have_removal(reading.extra, &file))
            has_removal = true;
        else
            is_explained = moves_find(reading.extra, &file, &to);
    }
    arena_free(&reading.arena);
    return is_explained && has_removal;
}

/* Returns true if a node may have been rolled back. One history may then have unlinked a file that
 * the other has written, and their merge must still be able to give that file a name. */
static bool may_have_two_histories(struct remote *remote)
{
    char cause[PENDING_TEXT_SIZE];
    struct loss_list *losses = base_alloc(sizeof *losses);
    bool may_have = loss_pending_ask(remote, cause) == PENDING_CERTAIN ||
                    loss_record_read(remote, 0, losses) != TOYSTORE_OK;
    for (size_t i = 0; i < losses->count; i++)
        may_have |= strcmp(losses->items[i].cause, loss_cause_word(LOSS_OUTDATED)) == 0;
    loss_list_clear(losses);
    free(losses);
    return may_have;
}

bool deleted_files_finish(struct remote *remote, const struct check_report *report)
{
    enum { CLEANUPS_AT_ONCE = 64 };
    struct store_io io;
    size_t count = 0;
    for (size_t i = 0; i < report->finding_count && *remote_error(remote) == '\0'; i++) {
        const struct check_finding *finding = &report->findings[i];
        if (finding->kind != CHECK_UNREACHABLE_FILE || finding->want != NAMELESS_FILE ||
            !key_has_prefix(finding->key, KEY_FILES) || !is_deleted(remote, finding->key))
            continue;
        if (count == 0 && may_have_two_histories(remote))
            return false;
        struct toystore_op file = op_to_public(key_file(finding->key));
        if (count % CLEANUPS_AT_ONCE == 0)
            store_io_open(&io, remote);
        reclaim_file(io.vfs->fs, &file);
        if (++count % CLEANUPS_AT_ONCE == 0)
            store_io_close(&io);
    }
    if (count % CLEANUPS_AT_ONCE != 0)
        store_io_close(&io);
    if (count > 0)
        client_say("found %zu interrupted deletion%s to finish; checking again", count,
                   count == 1 ? "" : "s");
    return count > 0;
}
