/* Finds mirrors and buckets in a tree that is to be removed; see removal_guards.h. */
#include "client/trees/removal_guards.h"

#include "client/settings/snapshot_settings.h"
#include "client/trees/mirror_overlap.h"
#include "client/wait_messages.h"
#include "client/walks/blocking_tree_walk.h"
#include "fs/core/store/keys.h"
#include "rules/hidden_bucket_dirs.h"
#include "vfs/bucket_settings.h"
#include "vfs/vfs_trash.h"

#include <stdlib.h>

/* ---- mirrors ---- */

/* A source may lose any directory below its own. A receiver must equal its source. */
static bool concerns_mirror(const char *path, const struct history_settings *settings,
                            struct receivers *receivers)
{
    for (size_t i = 0; i < settings->name_count; i++) {
        struct mirror_name name;
        if (!mirror_name_parse(settings->names[i].text, &name))
            continue;
        bool receives = name.state == CUT_RECEIVING || name.state == CUT_RECEIVED;
        if (mirror_is_at_or_above(path, name.path)
                ? receives || name.path == mirror_name_of(path).path
                : mirror_is_at_or_below(receivers, path, name.path))
            return true;
    }
    return false;
}

static bool has_mirrors(const struct history_settings *settings)
{
    struct mirror_name name;
    for (size_t i = 0; i < settings->name_count; i++)
        if (mirror_name_parse(settings->names[i].text, &name))
            return true;
    return false;
}

int removal_check_mirrors(struct store_client *client, struct store_io *io, const char *path,
                          const char *shown)
{
    struct receivers receivers = {0};
    struct stored_settings *stored = settings_fetch(client);
    if (stored == NULL)
        return client->exit_status;
    if (has_mirrors(&stored->settings))
        receivers_read(io, &receivers);
    int status = EXIT_DONE;
    if (concerns_mirror(path, &stored->settings, &receivers)) {
        report_path(shown,
                    "this would remove a mirror's directory, or change a receiver; end the mirror "
                    "first, as toystore-mirror(7) describes");
        status = EXIT_NO;
    } else if (receivers.outage.error < 0) {
        status = client_complain("cannot check for mirrors", receivers.outage.why);
    }
    receivers_free(&receivers);
    free(stored);
    return status;
}

/* ---- buckets ---- */

/* The buckets that have settings, less those that were found at the top level. */
struct bucket_search {
    /* Set of the buckets not found at the top level, by their settings record's name. */
    struct map nested;
    bool lists_root;
    enum toystore_status status;
    uint64_t after; /* cookie at which the listing continues; 0 once it has ended */
};

static void search_on_listed(void *arg, const struct toystore_result *result)
{
    struct bucket_search *search = arg;
    search->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    search->after = 0;
    for (size_t i = 0; result->status == TOYSTORE_OK && i < result->entry_count; i++) {
        const struct toystore_entry *entry = &result->entries[i];
        char text[PART_KEY_SIZE_MAX];
        struct op_id file = op_from_public(entry->attributes.file);
        if (!search->lists_root)
            map_put(&search->nested, slice_public(entry->name), search);
        else if (entry->kind == TOYSTORE_DIRECTORY)
            map_remove(&search->nested,
                       key_last_of(slice_public(key_part(text, KEY_BUCKETS, &file, NULL))));
        search->after = result->more ? entry->cookie : 0;
    }
}

static void search_list(struct remote *remote, struct slice prefix, struct bucket_search *search)
{
    do {
        struct toystore_request list = {.type = TOYSTORE_LIST,
                                        .key = slice_to_public(prefix),
                                        .after = search->after,
                                        .limit = VFS_LIST_MAX,
                                        .strict = 1};
        if (!remote_call(remote, &list, search_on_listed, search))
            search->status = TOYSTORE_UNAVAILABLE;
    } while (search->status == TOYSTORE_OK && search->after != 0 && search->nested.count > 0);
}

static bool may_have_nested_buckets(struct remote *remote)
{
    struct bucket_search search = {0};
    search_list(remote, key_parent_of(slice_str(KEY_BUCKETS "any")), &search);
    search.lists_root = true;
    if (search.status == TOYSTORE_OK && search.nested.count > 0)
        search_list(remote, slice_str(""), &search);
    bool may_have = search.status != TOYSTORE_OK || search.nested.count > 0;
    map_free(&search.nested);
    return may_have;
}

/* Returns an exit status. A corrupt directory does not protect its tree: the reaper checks each
 * bucket again. */
static int check_step(struct store_io *io, const struct walk_step *step, const char *shown)
{
    struct reply checked = {0};
    if (step->event == WALK_ENTER && step->depth > 0 && bucket_is_marked(step->entry->node)) {
        vfs_check_removable(io->vfs, (struct vfs_path){.at = step->entry->node}, reply_store,
                            &checked);
        store_io_wait(io, &checked);
    }
    const struct reply *failure = step->failure != NULL ? step->failure : &checked;
    int status = checked.error == -EPERM    ? EXIT_NO
                 : reply_is_outage(failure) ? EXIT_NO_QUORUM
                                            : EXIT_DONE;
    char *path = status != EXIT_DONE ? path_join(shown, step->path) : NULL;
    if (status == EXIT_NO)
        client_say(
            "%s: it contains the S3 bucket %s, which has object versions that may be locked; "
            "move the bucket to the top level, where S3 can delete them",
            quote_name(shown), quote_name(path));
    else if (status != EXIT_DONE)
        client_say("%s: cannot check for S3 buckets: %s", quote_name(path), failure->why);
    free(path);
    reply_clear(&checked);
    return status;
}

int removal_check_buckets(struct store_io *io, struct vfs_node *top, const char *shown)
{
    struct walk walk;
    const struct walk_step *step;
    int status = EXIT_DONE;
    if (!may_have_nested_buckets(io->remote))
        return EXIT_DONE;
    waiting_for("the search for S3 buckets in %s", quote_name(shown));
    walk_begin(&walk, io, (struct vfs_path){.at = top},
               (struct walk_options){.detail = VFS_LIST_NAMES});
    while (status == EXIT_DONE && (step = walk_next(&walk)) != NULL)
        status = check_step(io, step, shown);
    walk_end(&walk);
    waiting_end();
    return status == EXIT_DONE && store_io_failed(io) ? store_io_explain(io, "rm -r") : status;
}
