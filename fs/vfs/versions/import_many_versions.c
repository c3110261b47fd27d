/* The parts of versions_change() for VERSIONS_IMPORT_MANY. One intent adds the entries of all
 * versions, FILL installs their data files at the same time, and one more put of the list resolves
 * the intent. A version whose data file has failed becomes trash, and the others are stored. */
#include "vfs/versions/version_change.h"

struct filling {
    struct versioning *op;
    struct version_import *import;
};

void imports_prepare_plan(struct versioning *op)
{
    for (size_t i = 0; i < op->change.import_count; i++) {
        struct version_import *import = &op->change.imports[i];
        import->fresh = op->fs->face.op_new(op->fs->face.arg);
        if (import->version.is_marker)
            import->version.size = 0;
        else if (import->file != NULL)
            import->version.size = vfs_content(import->file)->view.attributes.size;
    }
}

/* ---- FILL ---- */

static void fill_count_down(struct versioning *op)
{
    if (--op->fillings > 0)
        return;
    /* The list is as INTEND has put it, or else RESOLVE loses its compare-and-swap. */
    op->progress = INTENT_SWAPPED;
    op->has_happened = true;
    versioning_enter(op, VERSIONING_RESOLVE);
}

static void fill_on_installed(void *arg, const struct vfs_result *result)
{
    const struct filling *filling = arg;
    struct version_import *import = filling->import;
    vfs_close(import->file);
    import->file = NULL;
    import->may_have_data = true;
    if (result->error < 0)
        reply_store(&import->failure, result);
    fill_count_down(filling->op);
}

static void fill_on_annex(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error < 0) {
        versioning_doubt(op, error);
        return;
    }
    op->fillings = 1;
    for (size_t i = 0; i < op->change.import_count; i++) {
        struct version_import *import = &op->change.imports[i];
        if (import->file == NULL || !op_equal(&import->version.identity, &import->fresh))
            continue;
        import->version.place = op->plan.entry.version.place;
        struct filling *filling = arena_alloc(&key->call.arena, sizeof *filling);
        struct vfs_placement placement =
            versioning_placement(op, import->attributes, &import->version);
        placement.charge = VFS_CHARGE_ADDS;
        placement.is_new_name = true;
        *filling = (struct filling){op, import};
        op->fillings++;
        vfs_install(import->file,
                    key_state_data_path(key, &(struct list_entry){.version = import->version}),
                    &placement, fill_on_installed, filling);
    }
    fill_count_down(op);
}

void versioning_fill(struct versioning *op)
{
    key_state_find_data(&op->key, fill_on_annex);
}

/* ---- the list ---- */

void imports_trash_failed(struct versioning *op)
{
    for (size_t i = 0; i < op->change.import_count; i++) {
        const struct version_import *import = &op->change.imports[i];
        struct list_entry *entry = import->failure.error < 0 && import->may_have_data
                                       ? version_list_find(&op->key.list, &import->version.identity)
                                       : NULL;
        if (entry != NULL && entry->state == ENTRY_ADDED)
            entry->state = ENTRY_TRASH;
    }
}

static bool is_unlisted(const struct versioning *op, const struct version_import *import)
{
    return import->may_have_data &&
           version_list_find(&op->key.list, &import->version.identity) == NULL;
}

bool imports_have_unlisted(const struct versioning *op)
{
    for (size_t i = 0; i < op->change.import_count; i++)
        if (is_unlisted(op, &op->change.imports[i]))
            return true;
    return false;
}

void imports_trash_unlisted(struct versioning *op)
{
    struct version_list *list = &op->key.list;
    version_list_reserve(list, op->change.import_count);
    for (size_t i = 0; i < op->change.import_count; i++)
        if (is_unlisted(op, &op->change.imports[i]))
            list->entries[list->count++] =
                (struct list_entry){op->change.imports[i].version, ENTRY_TRASH};
}
