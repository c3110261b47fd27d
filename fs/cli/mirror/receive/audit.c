/* Finds local changes; see audit.h. The steps are: identify each entry, read the objects whose
 * version is unknown, check the names that exist, and look for those that are missing. */
#include "cli/mirror/receive/audit.h"

#include "cli/mirror/ranges.h"
#include "cli/mirror/receive/staging.h"
#include "cli/mirror/window.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/keys.h"

#include <ctype.h>
#include <stdlib.h>

enum finding { FOUND_UNKNOWN, FOUND_INTACT, FOUND_ALTERED, FOUND_MODIFIED };

struct auditor {
    struct audit *audit;
    const struct tree *found, *base, *wanted;
    struct map staged; /* FILEID -> struct staged */
    /* For each entry of `found`: */
    uint32_t *origins; /* its primary in the base, or TREE_NONE */
    uint8_t *findings; /* enum finding */
};

static void note_change(struct audit *audit, const struct tree *tree, uint32_t entry,
                        const char *what)
{
    if (audit->change_count++ >= AUDIT_NAMED_MAX)
        return;
    char *path = tree_path(tree, entry, audit->found->path);
    for (char *at = path; *at; at++)
        if (iscntrl((unsigned char)*at))
            *at = '?';
    if (asprintf(&audit->changes[audit->change_count - 1], "%s: %s on the receiver",
                 *path ? path : "/", what) < 0)
        abort();
    free(path);
}

static bool has_base(const struct auditor *auditor)
{
    return auditor->base->entries[TREE_TOP].node != NULL;
}

static const struct staged *staged_as(const struct auditor *auditor, uint32_t entry)
{
    struct op_key room;
    return map_get(&auditor->staged,
                   op_key_of(&room, &auditor->found->entries[entry].identity.file));
}

/* ---- identities ---- */

static void identify(struct auditor *auditor)
{
    struct audit *audit = auditor->audit;
    const struct plan *plan = &audit->goal->plan;
    struct map index = {0};
    auditor->origins[TREE_TOP] = audit->objects[TREE_TOP] = TREE_TOP;
    auditor->findings[TREE_TOP] = FOUND_INTACT;
    for (uint32_t i = 1; i < auditor->found->count; i++) {
        const struct tree_entry *entry = &auditor->found->entries[i];
        const struct staged *staged = staged_as(auditor, i);
        if (staged && tree_same_kind(entry, &auditor->wanted->entries[staged->entry])) {
            audit->objects[i] = staged->entry;
        } else {
            uint32_t origin =
                tree_find_file(auditor->base, &index, auditor->origins[entry->parent], entry);
            auditor->origins[i] = origin;
            audit->objects[i] = origin == TREE_NONE ? TREE_NONE : plan->successors[origin];
        }
        if (audit->objects[i] != TREE_NONE || auditor->origins[i] != TREE_NONE)
            auditor->findings[i] = FOUND_INTACT;
    }
    map_free(&index);
}

/* ---- attributes and contents ---- */

/* The states in which an object may be: that of the base, that of the plan, or both. While its
 * attributes are being set, it can have some of each. */
struct allowed {
    const struct tree_attributes *old, *new;
    bool old_xattrs, new_xattrs;
};

static struct allowed allowed_for(const struct auditor *auditor, uint32_t entry)
{
    const struct audit *audit = auditor->audit;
    uint32_t origin = auditor->origins[entry], object = audit->objects[entry];
    bool is_new = object != TREE_NONE && audit->goal->plan.items[object].described;
    bool is_old = origin != TREE_NONE && (!is_new || audit->mode == AUDIT_UNDER_WAY);
    const struct tree_attributes *first =
        is_old ? &auditor->base->entries[origin].attr : &auditor->wanted->entries[object].attr;
    return (struct allowed){first, is_new ? &auditor->wanted->entries[object].attr : first, is_old,
                            is_new};
}

static enum finding judge_attributes(const struct tree_attributes *found, struct allowed allowed)
{
    const struct tree_attributes *old = allowed.old, *new = allowed.new;
    if (found->size != new->size)
        return FOUND_MODIFIED;
    bool fits = (found->mode == old->mode || found->mode == new->mode) &&
                (found->uid == old->uid || found->uid == new->uid) &&
                (found->gid == old->gid || found->gid == new->gid) &&
                (S_ISDIR(found->mode) || found->mtime_ns == old->mtime_ns ||
                 found->mtime_ns == new->mtime_ns);
    return fits ? FOUND_INTACT : FOUND_ALTERED;
}

static bool has_xattr(const struct vfs_xattr *xattrs, size_t count, const struct vfs_xattr *wanted)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(xattrs[i].name, wanted->name) == 0)
            return slice_equal(xattrs[i].value, wanted->value);
    return false;
}

static bool xattrs_fit(const struct auditor *auditor, uint32_t entry, const struct reply *found,
                       const struct reply *old)
{
    struct allowed allowed = allowed_for(auditor, entry);
    struct arena arena = {0};
    struct vfs_attributes new = {0};
    size_t old_count = allowed.old_xattrs && old ? old->count : 0;
    if (allowed.new_xattrs)
        new = plan_attributes(&auditor->audit->goal->plan, auditor->audit->objects[entry], &arena);
    bool mixed = allowed.old_xattrs && allowed.new_xattrs;
    bool fit = mixed || found->count == old_count + new.xattr_count;
    for (size_t i = 0; fit && i < found->count; i++) {
        const struct vfs_xattr *xattr = &found->xattrs[i];
        fit = (old_count > 0 && has_xattr(old->xattrs, old_count, xattr)) ||
              has_xattr(new.xattrs, new.xattr_count, xattr) ||
              (mixed && strcmp(xattr->name, ACL_ACCESS) == 0); /* chmod changes the old ACL */
    }
    arena_free(&arena);
    return fit;
}

/* Judges the attributes in the listing, and lists the objects that must be read. */
static void judge_listed(struct auditor *auditor, struct entry_list *unread,
                         struct entry_list *origins)
{
    for (uint32_t i = 0; i < auditor->found->count; i++) {
        const struct tree_entry *entry = &auditor->found->entries[i];
        uint32_t origin = auditor->origins[i];
        if (entry->primary != i || auditor->findings[i] == FOUND_UNKNOWN)
            continue;
        struct allowed allowed = allowed_for(auditor, i);
        if (i == TREE_TOP && !has_base(auditor) && allowed.old_xattrs)
            continue; /* it has whatever it had before the first run */
        auditor->findings[i] = (uint8_t)judge_attributes(&entry->attr, allowed);
        const struct toystore_op *known = origin == TREE_NONE
                                              ? &staged_as(auditor, i)->version
                                              : &auditor->base->entries[origin].identity.version;
        bool is_due = origin != TREE_NONE && !allowed.old_xattrs;
        if (auditor->findings[i] == FOUND_MODIFIED ||
            (op_equal(known, &entry->identity.version) && !is_due))
            continue;
        entry_list_add(unread, i);
        if (origin != TREE_NONE && has_base(auditor))
            entry_list_add(origins, origin);
    }
}

static void judge_objects(struct auditor *auditor)
{
    struct audit *audit = auditor->audit;
    struct entry_list unread = {0}, origins = {0};
    struct inspector found_files = {.scanned = audit->found, .entries = &unread};
    struct inspector old_files = {.scanned = audit->goal->base, .entries = &origins};
    judge_listed(auditor, &unread, &origins);
    for (size_t i = 0; i < unread.count; i++) {
        uint32_t entry = unread.items[i], origin = auditor->origins[entry];
        struct opened found = {audit->found, entry, inspector_next(&found_files)};
        struct opened old = {audit->goal->base, origin, NULL};
        if (origin != TREE_NONE && has_base(auditor))
            old.reply = inspector_next(&old_files);
        if (S_ISREG(auditor->found->entries[entry].attr.mode) &&
            !(old.reply ? ranges_are_equal(found, old)
                        : ranges_fingerprint(found) == staged_as(auditor, entry)->fingerprint))
            auditor->findings[entry] = FOUND_MODIFIED;
        else if (!xattrs_fit(auditor, entry, found.reply, old.reply))
            auditor->findings[entry] = FOUND_ALTERED;
    }
    inspector_end(&found_files);
    inspector_end(&old_files);
    free(unread.items);
    free(origins.items);
}

/* ---- names ---- */

static bool is_name_of(const struct tree *tree, uint32_t directory, const char *name,
                       uint32_t primary)
{
    uint32_t entry = tree_child(tree, directory, name);
    return entry != TREE_NONE && tree->entries[entry].primary == primary;
}

/* Records that an entry has the contents of one of the plan's objects, and perhaps one of its
 * names. */
static void record_instance(struct auditor *auditor, uint32_t number, enum finding finding)
{
    struct audit *audit = auditor->audit;
    const struct tree_entry *entry = &auditor->found->entries[number];
    uint32_t object = audit->objects[number], directory = audit->objects[entry->parent];
    const struct tree_attributes *wanted = &auditor->wanted->entries[object].attr;
    audit->instances[object] = number;
    audit->altered[object] = finding == FOUND_ALTERED;
    audit->times_differ = audit->times_differ || entry->attr.mtime_ns != wanted->mtime_ns ||
                          entry->attr.atime_ns != wanted->atime_ns;
    if (number == TREE_TOP)
        audit->places[number] = TREE_TOP;
    else if (is_name_of(auditor->wanted, directory, entry->name, object))
        audit->places[number] = tree_child(auditor->wanted, directory, entry->name);
    if (audit->places[number] != TREE_NONE)
        audit->present[audit->places[number]] = true;
}

static void check_name(struct auditor *auditor, uint32_t number)
{
    struct audit *audit = auditor->audit;
    const struct tree *tree = auditor->found;
    const struct tree_entry *entry = &tree->entries[number];
    enum finding finding = auditor->findings[entry->primary];
    bool in_staging = entry->parent == audit->staging;
    if (finding == FOUND_MODIFIED)
        audit->objects[number] = TREE_NONE;
    if (audit->objects[number] != TREE_NONE)
        record_instance(auditor, number, finding);
    if (finding == FOUND_UNKNOWN) {
        if (number != audit->staging && auditor->findings[entry->parent] != FOUND_UNKNOWN)
            note_change(audit, tree, number, "created or replaced");
    } else if (finding != FOUND_INTACT) {
        note_change(audit, tree, number,
                    finding == FOUND_MODIFIED ? "contents changed" : "attributes changed");
    } else if (audit->places[number] == TREE_NONE &&
               !(audit->mode == AUDIT_UNDER_WAY &&
                 (in_staging || is_name_of(auditor->base, auditor->origins[entry->parent],
                                           entry->name, auditor->origins[number])))) {
        note_change(audit, tree, number, "renamed or linked");
    }
}

/* Checks an entry of the plan that is not in its place. */
static void check_missing(struct auditor *auditor, uint32_t number)
{
    struct audit *audit = auditor->audit;
    const struct plan_item *items = audit->goal->plan.items;
    const struct tree_entry *entry = &auditor->wanted->entries[number];
    uint32_t directory = audit->instances[entry->parent];
    bool exists = audit->instances[entry->primary] != TREE_NONE;
    bool stays = is_name_of(auditor->base, items[entry->parent].origin, entry->name,
                            items[entry->primary].origin);
    if (audit->mode == AUDIT_UNDER_WAY && exists && !stays)
        return;
    bool explained =
        directory == TREE_NONE || tree_child(auditor->found, directory, entry->name) != TREE_NONE;
    if (!explained || audit->change_count == 0)
        note_change(audit, auditor->wanted, number, exists ? "moved away" : "deleted");
}

void audit_run(const struct goal *goal, struct scanned_tree *found, enum audit_mode mode,
               struct audit *ret)
{
    const struct tree *wanted = &goal->plan.tree;
    struct short_name staging = staging_name(found->run->name.mirror);
    *ret = (struct audit){.goal = goal,
                          .found = found,
                          .mode = mode,
                          .staging = mode == AUDIT_UNDER_WAY
                                         ? tree_child(&found->tree, TREE_TOP, staging.text)
                                         : TREE_NONE,
                          .objects = tree_new_table(&found->tree),
                          .places = tree_new_table(&found->tree),
                          .instances = tree_new_table(wanted),
                          .present = base_alloc(wanted->count * sizeof(bool)),
                          .altered = base_alloc(wanted->count * sizeof(bool))};
    struct auditor auditor = {.audit = ret,
                              .found = &found->tree,
                              .base = &goal->base->tree,
                              .wanted = wanted,
                              .origins = tree_new_table(&found->tree),
                              .findings = base_alloc(found->tree.count)};
    for (size_t i = 0; i < goal->journal.staged_count; i++) {
        struct op_key room;
        map_put(&auditor.staged, op_key_of(&room, &goal->journal.staged[i].file),
                &goal->journal.staged[i]);
    }
    identify(&auditor);
    judge_objects(&auditor);
    for (uint32_t i = 0; i < found->tree.count; i++)
        check_name(&auditor, i);
    for (uint32_t i = 0; i < wanted->count; i++)
        if (!ret->present[i])
            check_missing(&auditor, i);
    map_free(&auditor.staged);
    free(auditor.origins);
    free(auditor.findings);
}

void audit_print(const struct audit *audit)
{
    for (size_t i = 0; i < min_size(audit->change_count, AUDIT_NAMED_MAX); i++)
        fprintf(stderr, "toystore: %s\n", audit->changes[i]);
    if (audit->change_count > AUDIT_NAMED_MAX)
        fprintf(stderr, "toystore: and %zu more changes\n", audit->change_count - AUDIT_NAMED_MAX);
}

void audit_free(struct audit *audit)
{
    for (size_t i = 0; i < min_size(audit->change_count, AUDIT_NAMED_MAX); i++)
        free(audit->changes[i]);
    free(audit->objects);
    free(audit->places);
    free(audit->instances);
    free(audit->present);
    free(audit->altered);
}
