/* Applies an overlay to lookups and listings; see mirror_overlay.h. */
#include "client/overlay/mirror_overlay_priv.h"

#include "client/overlay/mirror_state_names.h"
#include "client/files/trash_list_reader.h"
#include "tree/trash_job.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

enum contents { CONTENTS_SHOWN, CONTENTS_HIDDEN, CONTENTS_UNSETTLED };

struct redirect *overlay_find_redirect(const struct overlay *overlay, struct slice path)
{
    struct redirect *redirect = overlay->redirects;
    while (redirect != NULL && !slice_equal(slice_str(redirect->path), path))
        redirect = redirect->next;
    return redirect;
}

uint8_t overlay_part_of(const struct store_io *io, const struct vfs_node *node)
{
    uint8_t part = 0;
    for (const struct redirect *redirect = io->overlay ? io->overlay->redirects : NULL; redirect;
         redirect = redirect->next) {
        if (redirect->kind == REDIRECT_CUT)
            part++;
        if (redirect->io.vfs == vfs_of(node))
            return part;
    }
    return 0;
}

static void fail(struct reply *reply, int error, enum toystore_status status, const char *why)
{
    char *copy = base_string(slice_str(why));
    reply_clear(reply);
    *reply = (struct reply){.done = true, .error = error, .status = status, .why = copy};
}

static void fail_as_unsettled(const struct overlay *overlay, struct reply *reply)
{
    const struct reply *outage = &overlay->receivers.outage;
    if (outage->error != 0)
        fail(reply, outage->error, outage->status, outage->why);
    else
        fail(reply, -EBUSY, TOYSTORE_OK,
             "a mirror was being applied here, and the snapshot of its last confirmed cut is gone "
             "or unreadable; read another snapshot, complete that mirror's run, or, if the mirror "
             "has ended, remove its directory " STAGING_PREFIX "*");
}

/* ---- directories without a cut ---- */

/* Returns true if the entry is a staging directory, or may be one. Any user can create a directory
 * of such a name, but cannot mark it. */
static bool is_staging(struct overlay *overlay, struct vfs_node *directory, const char *name)
{
    struct receivers *receivers = &overlay->receivers;
    struct reply reply = {0};
    if (strncmp(name, STAGING_PREFIX, strlen(STAGING_PREFIX)) != 0)
        return false;
    struct vfs_path path = {.at = directory, .text = name};
    bool found = receivers_stat(receivers, receivers->io, path, &reply) ? vfs_is_staging(reply.node)
                                                                        : reply.error < 0;
    reply_clear(&reply);
    return found;
}

/* Decides from the receivers' journals whether the entries of a directory belong to the tree. */
static enum contents judge_contents(struct overlay *overlay, struct vfs_node *directory,
                                    const char *path)
{
    struct receivers *receivers = &overlay->receivers;
    const struct redirect *redirect = overlay_find_redirect(overlay, slice_str(path));
    if (redirect != NULL && redirect->kind == REDIRECT_ANCESTOR)
        return CONTENTS_HIDDEN;
    if (vfs_of(directory) != receivers->io->vfs)
        return CONTENTS_SHOWN;
    for (size_t i = 0; i < receivers->application_count; i++) {
        const struct application *application = &receivers->applications[i];
        /* The last steps of an application follow the removal of the staging directory. */
        if ((redirect != NULL && application->receiver == mirror_name_of(path).path) ||
            receivers_has_staging(receivers, directory, application->mirror))
            return application->is_first ? CONTENTS_HIDDEN : CONTENTS_UNSETTLED;
    }
    return CONTENTS_SHOWN;
}

/* Returns true if a staging directory is the only sign of an application that is left. */
static bool is_blind(const struct overlay *overlay)
{
    return overlay->receivers.notes == NOTES_UNREADABLE || overlay->receivers.outage.error != 0;
}

/* ---- listings ---- */

static void drop_entry(struct reply *page, size_t index)
{
    free_const(page->entries[index].name);
    vfs_node_unref(page->entries[index].node);
    page->count--;
    memmove(&page->entries[index], &page->entries[index + 1],
            (page->count - index) * sizeof *page->entries);
}

/* Replaces the entries of the directory at `path` by its redirects, which come with the last page.
 */
static void insert_redirects(const struct overlay *overlay, const char *path, struct reply *page)
{
    for (const struct redirect *redirect = overlay->redirects; redirect;
         redirect = redirect->next) {
        if (*redirect->path == '\0' || !slice_equal(path_parent(redirect->path), slice_str(path)))
            continue;
        const char *name = redirect->path + strlen(path) + (*path != '\0');
        for (size_t i = page->count; i-- > 0;)
            if (strcmp(page->entries[i].name, name) == 0)
                drop_entry(page, i);
        if (page->next != 0)
            continue;
        page->entries = base_realloc(page->entries, (page->count + 1) * sizeof *page->entries);
        page->entries[page->count++] =
            (struct vfs_entry){.name = base_string(slice_str(name)),
                               .attr = redirect->directory.attr,
                               .node = vfs_node_ref(redirect->directory.node),
                               .identity = vfs_node_identity(redirect->directory.node)};
    }
}

/* Drops the unfinished copies that an older release builds beside their targets. Any user can
 * create a directory of such a name, but only a copy's random id is in the trash list. */
static void drop_unfinished_copies(struct store_io *io, struct reply *page)
{
    const size_t prefix_size = strlen(COPY_PREFIX);
    struct trash_reading *reading = NULL;
    for (size_t i = page->count; i-- > 0;) {
        const char *name = page->entries[i].name;
        uint64_t id =
            strncmp(name, COPY_PREFIX, prefix_size) == 0 ? trash_name_parse(name + prefix_size) : 0;
        if (id != 0 && reading == NULL) {
            reading = base_alloc(sizeof *reading);
            /* Without the list, the entry stays: a leftover is better than an omission. */
            trash_reading_fetch(io, reading);
        }
        if (id != 0 && trash_list_find(&reading->list, id) != NULL)
            drop_entry(page, i);
    }
    if (reading != NULL)
        reply_clear(&reading->reply);
    free(reading);
}

static void edit_page(struct overlay *overlay, struct vfs_node *directory, const char *path,
                      struct reply *page)
{
    enum contents contents = judge_contents(overlay, directory, path);
    for (size_t i = page->count; contents == CONTENTS_SHOWN && i-- > 0;) {
        if (!is_staging(overlay, directory, page->entries[i].name))
            continue;
        drop_entry(page, i);
        if (is_blind(overlay))
            contents = CONTENTS_UNSETTLED;
    }
    if (contents == CONTENTS_UNSETTLED) {
        fail_as_unsettled(overlay, page);
        return;
    }
    if (contents == CONTENTS_HIDDEN) {
        reply_clear(page);
        page->done = true;
    }
    drop_unfinished_copies(overlay->receivers.io, page);
    insert_redirects(overlay, path, page);
}

void overlay_edit_page(struct store_io *io, struct vfs_node *directory, const char *path,
                       struct reply *page)
{
    if (io->overlay == NULL || page->error < 0)
        return;
    const char *top = io->overlay->top;
    char *whole = *path ? path_join(top, path) : base_string(slice_str(top));
    edit_page(io->overlay, directory, whole, page);
    free(whole);
}

/* ---- lookups ---- */

/* Like judge_contents(), for a directory that the caller does not list. */
static enum contents judge_passed(struct overlay *overlay, struct vfs_node *directory,
                                  const char *path)
{
    enum contents contents = judge_contents(overlay, directory, path);
    uint64_t after = 0;
    for (bool more = is_blind(overlay); more && contents == CONTENTS_SHOWN; more = after != 0) {
        struct reply page = {0};
        vfs_list(vfs_of(directory), (struct vfs_path){.at = directory}, after, VFS_LIST_NAMES,
                 reply_store, &page);
        if (receivers_wait(&overlay->receivers, overlay->receivers.io, &page) < 0)
            contents = CONTENTS_UNSETTLED;
        for (size_t i = 0; i < page.count; i++)
            if (is_staging(overlay, directory, page.entries[i].name))
                contents = CONTENTS_UNSETTLED;
        after = page.next;
        reply_clear(&page);
    }
    return contents;
}

/* Replaces `reply`, which has the directory at `path`, by the result for its entry `name`. */
static void step(struct overlay *overlay, const char *path, const char *name, struct reply *reply)
{
    struct vfs_node *directory = vfs_node_ref(reply->node);
    bool is_directory = S_ISDIR(reply->attr.st_mode);
    enum contents contents = is_directory ? judge_passed(overlay, directory, path) : CONTENTS_SHOWN;
    reply_clear(reply);
    if (contents == CONTENTS_UNSETTLED)
        fail_as_unsettled(overlay, reply);
    else if (contents == CONTENTS_HIDDEN || (is_directory && is_staging(overlay, directory, name)))
        fail(reply, -ENOENT, TOYSTORE_OK, strerror(ENOENT));
    else
        receivers_stat(&overlay->receivers, overlay->receivers.io,
                       (struct vfs_path){.at = directory, .text = name}, reply);
    vfs_node_unref(directory);
}

void overlay_stat(struct overlay *overlay, const char *path, struct reply *reply)
{
    struct receivers *receivers = &overlay->receivers;
    const struct redirect *last = NULL;
    if (overlay->redirects == NULL && receivers->application_count == 0 && !is_blind(overlay)) {
        receivers_stat(receivers, receivers->io, (struct vfs_path){.text = path}, reply);
        return;
    }
    for (const struct redirect *redirect = overlay->redirects; redirect; redirect = redirect->next)
        if (path_is_within(path, redirect->path))
            last = redirect;
    receivers_stat(receivers, receivers->io,
                   (struct vfs_path){.at = last ? last->directory.node : NULL}, reply);
    for (size_t size = last ? strlen(last->path) : 0; path[size] != '\0' && reply->error == 0;) {
        const char *rest = path + size + (size > 0);
        char *above = base_string(slice_of(path, size));
        char *name = base_string(slice_of(rest, strcspn(rest, "/")));
        step(overlay, above, name, reply);
        size = (size_t)(rest - path) + strlen(name);
        free(above);
        free(name);
    }
}

void overlay_stat_top(struct store_io *io, struct reply *reply)
{
    overlay_stat(io->overlay, io->overlay->top, reply);
}

void overlay_stat_path(struct store_io *io, const char *path, struct reply *reply)
{
    overlay_stat(io->overlay, path, reply);
}
