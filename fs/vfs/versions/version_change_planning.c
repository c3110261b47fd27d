/* Decides the next step of a change to a key's history; see list.h. This is the only place where a
 * version leaves a list or a lock changes, so it has all rules of object lock. */
#include "vfs/versions/list.h"

#include "base/map.h"

#include <stdlib.h>

struct planner {
    struct version_list *list;
    const struct visible_file *file;
    const struct plan_input *input;
    const struct versions_change *change;
    struct version_history history;
    struct plan *plan;
};

static const struct object_version *current_of(const struct planner *planner)
{
    return planner->history.count > 0 ? planner->history.versions : NULL;
}

/* ---- entries ---- */

static int drop_entry(struct planner *planner, struct list_entry *entry)
{
    const struct versions_change *change = planner->change;
    if (change->keeps_null ||
        version_lock_holds(&entry->version.lock, change->now_ns, change->bypass_governance))
        return -EACCES;
    entry->state = ENTRY_REMOVED;
    if (op_equal(&entry->version.identity, &planner->file->identity))
        planner->plan->keeps_current = false;
    return 0;
}

/* Takes the stored version `id`, if there is one, out of the history. */
static int drop(struct planner *planner, const struct version_id *id)
{
    struct list_entry *entry = version_list_stored(planner->list, id);
    return entry ? drop_entry(planner, entry) : 0;
}

/* Inserts `version` into the list by its `order`, or as the newest if that is 0. */
static int add_as(struct planner *planner, struct object_version version,
                  struct toystore_op identity)
{
    struct version_list *list = planner->list;
    size_t at = list->count;
    if (list->count >= VERSIONS_MAX)
        return -EMLINK;
    const struct list_entry *newest = version.order == 0 ? version_list_stored(list, NULL) : NULL;
    if (newest)
        version.created_ns = version_time_after(&newest->version, version.created_ns);
    if (version.order == 0)
        version.order = max_u64(at > 0 ? list->entries[at - 1].version.order + 1 : 1,
                                version.created_ns > 0 ? (uint64_t)version.created_ns : 0);
    while (at > 0 && list->entries[at - 1].version.order > version.order)
        at--;
    version.is_stored = true;
    version.identity = identity;
    version.place = "";
    memmove(list->entries + at + 1, list->entries + at,
            (list->count++ - at) * sizeof *list->entries);
    list->entries[at] = (struct list_entry){version, ENTRY_ADDED};
    planner->plan->entry = list->entries[at];
    planner->plan->subject = version;
    return 0;
}

static int add(struct planner *planner, struct object_version version)
{
    return add_as(planner, version, planner->input->fresh);
}

/* Plans to restore or remove the visible file, so that it matches the newest remaining version. */
static void show_newest(struct planner *planner)
{
    const struct list_entry *newest = version_list_stored(planner->list, NULL);
    const struct visible_file *file = planner->file;
    struct plan *plan = planner->plan;
    if (newest == NULL || newest->version.is_marker) {
        plan->work = file->kind == VISIBLE_FILE ? WORK_REMOVE : WORK_LIST;
    } else if (op_equal(&newest->version.identity, &file->identity) ||
               file->kind == VISIBLE_SPECIAL || planner->input->is_path_blocked) {
        plan->work = WORK_LIST;
    } else {
        plan->work = WORK_RESTORE;
        plan->entry = *newest;
    }
}

/* Stores the visible file with `lock`, as a new version if it is the copy of a stored one. */
static int adopt(struct planner *planner, struct version_lock lock)
{
    struct object_version version = planner->history.versions[0];
    if (version.is_stored) {
        version.id = version_id_of_op(&planner->input->fresh);
        version.order = 0;
    }
    version.lock = lock;
    if (version.created_ns < planner->history.replaced_ns) /* so that nothing below expires early */
        version.created_ns = planner->history.replaced_ns;
    planner->plan->work = WORK_ADOPT;
    int error = drop(planner, &version.id);
    return error < 0 ? error : add(planner, version);
}

/* ---- new versions ---- */

static int check_file(const struct planner *planner)
{
    const struct vfs_placement *placement = &planner->change->placement;
    const struct visible_file *file = planner->file;
    if (!op_none(&placement->if_version) && !op_equal(&placement->if_version, &file->version))
        return -ECANCELED;
    return placement->exclusive && !op_none(&file->version) ? -EEXIST : 0;
}

static int plan_new_version(struct planner *planner)
{
    const struct versions_change *change = planner->change;
    const struct object_version *current = current_of(planner);
    struct plan *plan = planner->plan;
    struct object_version version = {.id = change->version.id,
                                     .is_marker = change->action == VERSIONS_MARK,
                                     .created_ns = change->version.created_ns,
                                     .size = planner->input->size,
                                     .lock = change->version.lock,
                                     .identity = planner->input->identity};
    const struct object_version *same = version_history_find(&planner->history, &version.id);
    if (same && (!version_id_is_null(&version.id) || op_equal(&same->identity, &version.identity) ||
                 (same == current && planner->input->is_installed))) {
        plan->subject = *same;
        return same->is_stored || same->is_marker ? 0 : adopt(planner, version.lock);
    }
    if (!version.is_marker && !planner->input->has_file)
        return -EAGAIN; /* another client replaced the file before it was stored */
    int error = check_file(planner);
    if (error < 0)
        return error;
    /* If a mount has moved an older version's file back, the list must record that. */
    bool is_unlisted = current && (!current->is_stored || planner->history.replaced_ns != 0);
    if (is_unlisted && !current->is_marker && current != same && !planner->input->is_adopted) {
        plan->is_last = false;
        if (planner->list->count + 2 > VERSIONS_MAX) /* a refused change must store nothing */
            return -EMLINK;
        return adopt(planner, (struct version_lock){0});
    }
    plan->work = !version.is_marker                    ? WORK_INSTALL
                 : planner->file->kind == VISIBLE_FILE ? WORK_REMOVE
                                                       : WORK_LIST;
    error = drop(planner, &version.id);
    return error < 0 ? error : add(planner, version);
}

static int plan_import(struct planner *planner)
{
    struct object_version version = planner->change->version;
    struct list_entry *same = version_list_stored(planner->list, &version.id);
    version.identity = planner->input->identity;
    version.size = planner->input->size;
    if (same && !op_equal(&same->version.identity, &planner->change->if_identity)) {
        planner->plan->subject = same->version;
        return op_equal(&same->version.identity, &version.identity) ? 0 : -EEXIST;
    }
    if (same == NULL && !op_none(&planner->change->if_identity))
        return -ESRCH;
    if (!version.is_marker && !planner->input->has_file)
        return -EAGAIN;
    if (same) { /* only its data file is replaced, so its lock has no say */
        if (version.is_marker || same->version.is_marker || version.size != same->version.size)
            return -ECANCELED;
        version = same->version;
        same->state = ENTRY_REMOVED;
    }
    planner->plan->work = version.is_marker ? WORK_LIST : WORK_IMPORT;
    return add(planner, version);
}

static void refuse_import(struct version_import *import, int error, const char *why)
{
    if (import->failure.error == 0)
        reply_store(&import->failure, &(struct vfs_result){.error = error, .why = why});
}

static struct slice id_of_import(const struct version_import *import)
{
    return slice_of(import->version.id.bytes, VERSION_ID_SIZE);
}

/* Puts the imports that are still to be added into `ret`, by their IDs. */
static void find_new_imports(const struct planner *planner, struct map *ret)
{
    static const char taken[] = "another version has its ID";
    const struct versions_change *change = planner->change;
    for (size_t i = 0; i < change->import_count; i++) {
        struct version_import *import = &change->imports[i];
        if (map_get(ret, id_of_import(import)) != NULL)
            refuse_import(import, -EEXIST, taken);
        else if (import->failure.error == 0)
            map_put(ret, id_of_import(import), import);
    }
    for (size_t i = 0; i < planner->history.count; i++) {
        const struct object_version *stored = &planner->history.versions[i];
        struct version_import *same = map_remove(ret, slice_of(stored->id.bytes, VERSION_ID_SIZE));
        if (same != NULL && !op_equal(&same->version.identity, &stored->identity))
            refuse_import(same, -EEXIST, taken);
    }
}

static int plan_import_many(struct planner *planner)
{
    const struct versions_change *change = planner->change;
    struct plan *plan = planner->plan;
    struct map new_imports = {0};
    find_new_imports(planner, &new_imports);
    version_list_reserve(planner->list, new_imports.count);
    for (size_t i = 0; i < change->import_count; i++) {
        struct version_import *import = &change->imports[i];
        if (map_get(&new_imports, id_of_import(import)) != import)
            continue;
        if (!import->version.is_marker && import->file == NULL) {
            refuse_import(import, -EAGAIN,
                          "another client has changed its key meanwhile; repeat the command");
        } else if (add_as(planner, import->version, import->fresh) < 0) {
            refuse_import(import, -EMLINK, VERSIONS_MAX_TEXT);
        } else {
            import->version = plan->entry.version;
            plan->work = import->file != NULL || plan->work == WORK_FILL ? WORK_FILL : WORK_LIST;
        }
    }
    map_free(&new_imports);
    return 0;
}

static int plan_relist(struct planner *planner)
{
    struct object_version version = planner->change->version;
    if (version_list_find(planner->list, &version.identity))
        return 0;
    if (version_list_stored(planner->list, &version.id))
        version.id = version_id_of_op(&version.identity);
    int error = add(planner, version);
    if (error == 0) {
        struct object_version *added =
            &version_list_find(planner->list, &planner->input->fresh)->version;
        added->identity = version.identity;
        added->place = version.place;
        planner->plan->work = WORK_LIST;
    }
    return error;
}

static int plan_keep_marker(struct planner *planner)
{
    const struct version_history *history = &planner->history;
    int error = check_file(planner);
    if (error < 0 || history->count < 2 || history->versions[1].is_marker)
        return error;
    bool is_missing = history->versions[0].is_marker && !history->versions[0].is_stored;
    if (op_none(&planner->change->placement.if_version) ? !is_missing : history->replaced_ns == 0)
        return 0;
    planner->plan->work = WORK_LIST;
    return add(planner, (struct object_version){.id = version_id_of_op(&planner->input->fresh),
                                                .is_marker = true,
                                                .created_ns = planner->change->version.created_ns});
}

/* ---- existing versions ---- */

static int find_subject(struct planner *planner, const struct object_version **ret)
{
    const struct versions_change *change = planner->change;
    const struct object_version *current = current_of(planner);
    const struct object_version *found =
        change->on_current ? current : version_history_find(&planner->history, &change->version.id);
    if (found == NULL)
        return -ESRCH;
    *ret = found;
    planner->plan->subject = *found;
    bool is_noncurrent = found != current && (found[-1].is_stored || !found[-1].is_marker);
    if ((!op_none(&change->if_identity) && !op_equal(&change->if_identity, &found->identity)) ||
        (change->if_position == VERSIONS_NONCURRENT && !is_noncurrent) ||
        (change->if_position == VERSIONS_ALONE && planner->history.count > 1))
        return -ECANCELED;
    return found->is_marker && change->action != VERSIONS_DELETE ? -ENODATA : 0;
}

static int plan_delete(struct planner *planner, const struct object_version *version)
{
    int error = drop(planner, &version->id);
    planner->plan->work = WORK_LIST;
    if (error == 0 && version == current_of(planner) && !planner->change->leaves_file)
        show_newest(planner);
    /* This marker is nothing but the missing file. */
    bool cannot_go = version->is_marker && !version->is_stored && planner->plan->work == WORK_LIST;
    return cannot_go ? -EISDIR : error;
}

static int compare_identities(const void *a, const void *b)
{
    const struct toystore_op *x = &(*(struct list_entry *const *)a)->version.identity;
    const struct toystore_op *y = &(*(struct list_entry *const *)b)->version.identity;
    int order = memcmp(x->session, y->session, sizeof x->session);
    return order != 0 ? order : (x->sequence > y->sequence) - (x->sequence < y->sequence);
}

/* Removes the versions of `pruned` that are neither current nor locked. The delete marker that
 * stands for a missing file has the identity of the version below it, which therefore stays too. */
static int plan_prune(struct planner *planner)
{
    const struct versions_change *change = planner->change;
    const struct object_version *current = current_of(planner);
    size_t count = planner->list->count;
    const size_t size = sizeof(struct list_entry *);
    struct list_entry **sorted = base_alloc((count + 1) * size);
    for (size_t i = 0; i < count; i++)
        sorted[i] = &planner->list->entries[i];
    qsort(sorted, count, size, compare_identities);
    for (size_t i = 0; i < change->pruned_count; i++) {
        struct pruned_version *pruned = &change->pruned[i];
        const struct list_entry *wanted =
            &(struct list_entry){.version.identity = pruned->identity};
        struct list_entry **found = bsearch(&wanted, sorted, count, size, compare_identities);
        if (found && (*found)->state == ENTRY_STORED &&
            !op_equal(&pruned->identity, &current->identity) && drop_entry(planner, *found) == 0)
            planner->plan->work = WORK_LIST;
        pruned->is_gone = found == NULL || (*found)->state != ENTRY_STORED;
    }
    free(sorted);
    return 0;
}

/* Returns true if the retention `from` has ended, is bypassed, or is not weakened by the change. */
static bool retention_may_change(const struct version_lock *from,
                                 const struct versions_change *change)
{
    const struct version_lock *to = &change->version.lock;
    struct version_lock retention = {.mode = from->mode, .until_ms = from->until_ms};
    return !version_lock_holds(&retention, change->now_ns, change->bypass_governance) ||
           ((to->mode == from->mode || change->may_raise_mode) &&
            version_retention_covers(to, from, change->now_ns));
}

static int plan_lock(struct planner *planner, const struct object_version *version)
{
    const struct versions_change *change = planner->change;
    struct version_lock lock = version->lock;
    if (change->action == VERSIONS_HOLD) {
        if (lock.legal_hold && !change->version.lock.legal_hold && !change->bypass_governance)
            return -EACCES;
        lock.legal_hold = change->version.lock.legal_hold;
    } else {
        if (!retention_may_change(&lock, change))
            return -EACCES;
        lock.mode = change->version.lock.mode;
        lock.until_ms = change->version.lock.until_ms;
    }
    if (lock.mode == version->lock.mode && lock.until_ms == version->lock.until_ms &&
        lock.legal_hold == version->lock.legal_hold)
        return 0;
    if (!version->is_stored)
        return adopt(planner, lock);
    struct list_entry *entry = version_list_find(planner->list, &version->identity);
    entry->version.lock = lock;
    planner->plan->work = WORK_LOCK;
    planner->plan->subject.lock = lock;
    planner->plan->entry = *entry;
    return 0;
}

static int plan_existing(struct planner *planner)
{
    const struct object_version *version = NULL;
    int error = find_subject(planner, &version);
    if (error < 0)
        return error;
    if (planner->change->action == VERSIONS_DELETE)
        return plan_delete(planner, version);
    if (planner->change->action != VERSIONS_TAG)
        return plan_lock(planner, version);
    planner->plan->work = WORK_TAG;
    if (version->is_stored)
        planner->plan->entry = *version_list_find(planner->list, &version->identity);
    return 0;
}

/* ---- the entry point ---- */

static int plan_action(struct planner *planner)
{
    const struct toystore_op *stray = &planner->input->stray;
    const struct list_entry *newest = version_list_stored(planner->list, NULL);
    if (!op_none(stray) && op_equal(stray, &planner->file->identity) &&
        !(newest && op_equal(stray, &newest->version.identity))) {
        planner->plan->is_last = false;
        show_newest(planner);
        return 0;
    }
    switch (planner->change->action) {
    case VERSIONS_PUT:
    case VERSIONS_MARK:
        return plan_new_version(planner);
    case VERSIONS_IMPORT:
        return plan_import(planner);
    case VERSIONS_IMPORT_MANY:
        return plan_import_many(planner);
    case VERSIONS_KEEP_MARKER:
        return plan_keep_marker(planner);
    case VERSIONS_PRUNE:
        return plan_prune(planner);
    case VERSIONS_RELIST:
        return plan_relist(planner);
    case VERSIONS_SHARE:
        if (planner->plan->keeps_current) {
            planner->plan->work = WORK_SHARE;
            planner->plan->entry = *version_list_find(planner->list, &planner->file->identity);
        }
        return 0;
    case VERSIONS_TIDY:
        return 0;
    default:
        return plan_existing(planner);
    }
}

int version_plan_make(struct version_list *list, const struct visible_file *file,
                      const struct plan_input *input, struct plan *ret)
{
    struct planner planner = {list, file, input, input->change, .plan = ret};
    assert(list->intent.kind == INTENT_NONE);
    if (input->change->leaves_file || input->change->action == VERSIONS_IMPORT_MANY)
        version_history_of_list(list, file, &planner.history);
    else
        version_history_derive(list, file, &planner.history);
    *ret = (struct plan){.is_last = true,
                         .keeps_current = file->kind == VISIBLE_FILE && planner.history.count > 0 &&
                                          planner.history.versions[0].is_stored};
    int error = plan_action(&planner);
    if (error < 0 || ret->work == WORK_LIST)
        version_list_resolve(list, error == 0);
    version_history_free(&planner.history);
    return error;
}
