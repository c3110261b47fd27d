/* Finds local changes; see comparison.h. The steps are: identify each entry, read the objects whose
 * version is unknown, check the names that exist, and look for those that are missing. */
#include "mirror/receive/comparison.h"

#include "mirror/ranges.h"
#include "mirror/receive/staging.h"
#include "mirror/window.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/keys.h"

#include <ctype.h>
#include <stdlib.h>

enum finding { FINDING_UNKNOWN, FINDING_INTACT, FINDING_ALTERED, FINDING_MODIFIED };

/* What the comparison needs to know about an entry of the directory only while it runs. */
struct evidence {
    struct base_id origin; /* its primary in the base, or none */
    enum finding finding;  /* FINDING_UNKNOWN unless it has an origin or was staged */
};

struct comparer {
    struct comparison *comparison;
    const struct plan *plan;
    struct found_tree found;
    struct base_tree base;
    struct plan_tree wanted;
    struct map staged; /* FILEID -> struct staged */
    struct evidence *evidence;
};

static struct evidence *evidence_of(const struct comparer *comparer, struct found_id entry)
{
    return &comparer->evidence[found_row(comparer->found, entry)];
}

static void note_change(struct comparison *comparison, const struct tree *tree, uint32_t entry,
                        const char *what)
{
    if (comparison->change_count++ >= COMPARISON_NAMED_MAX)
        return;
    char *path = tree_path(tree, entry, comparison->found->path);
    for (char *at = path; *at; at++)
        if (iscntrl((unsigned char)*at))
            *at = '?';
    if (asprintf(&comparison->changes[comparison->change_count - 1], "%s: %s on the receiver",
                 *path ? quote_name(path) : "/", what) < 0)
        abort();
    free(path);
}

static bool has_base(const struct comparer *comparer)
{
    return base_entry(comparer->base, base_top())->node != NULL;
}

static const struct staged *staged_as(const struct comparer *comparer, struct found_id entry)
{
    struct op_key room;
    return map_get(&comparer->staged,
                   op_key_of(&room, &found_entry(comparer->found, entry)->identity.file));
}

/* ---- identities ---- */

static void identify(struct comparer *comparer)
{
    struct map index = {0};
    *comparison_of_found(comparer->comparison, found_top()) =
        (struct comparison_of_found){plan_top(), plan_none()};
    *evidence_of(comparer, found_top()) = (struct evidence){base_top(), FINDING_INTACT};
    for (struct found_id id = {1}; id.at < found_count(comparer->found); id.at++) {
        const struct tree_entry *entry = found_entry(comparer->found, id);
        const struct staged *staged = staged_as(comparer, id);
        struct plan_id object = {staged ? staged->entry : TREE_NONE};
        struct base_id origin = base_none();
        assert(!staged || plan_creates(comparer->plan, object.at));
        if (!staged || !tree_same_kind(entry, plan_entry(comparer->wanted, object))) {
            struct base_id directory =
                evidence_of(comparer, found_parent(comparer->found, id))->origin;
            origin.at = tree_find_file(comparer->base.tree, &index, directory.at, entry);
            object = plan_successor(comparer->plan, origin);
        }
        bool is_known = plan_exists(object) || base_exists(origin);
        *comparison_of_found(comparer->comparison, id) =
            (struct comparison_of_found){object, plan_none()};
        *evidence_of(comparer, id) =
            (struct evidence){origin, is_known ? FINDING_INTACT : FINDING_UNKNOWN};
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

static struct allowed allowed_for(const struct comparer *comparer, struct found_id entry)
{
    struct base_id origin = evidence_of(comparer, entry)->origin;
    struct plan_id object = comparison_object(comparer->comparison, entry);
    bool is_new = plan_exists(object) && plan_item_of(comparer->plan, object)->described;
    bool is_old =
        base_exists(origin) && (!is_new || comparer->comparison->mode == COMPARISON_UNDER_WAY);
    assert(is_old || is_new);
    const struct tree_attributes *first = is_old ? &base_entry(comparer->base, origin)->attr
                                                 : &plan_entry(comparer->wanted, object)->attr;
    return (struct allowed){first, is_new ? &plan_entry(comparer->wanted, object)->attr : first,
                            is_old, is_new};
}

static enum finding judge_attributes(const struct tree_attributes *found, struct allowed allowed)
{
    const struct tree_attributes *old = allowed.old, *new = allowed.new;
    if (found->size != new->size)
        return FINDING_MODIFIED;
    bool fits = (found->mode == old->mode || found->mode == new->mode) &&
                (found->uid == old->uid || found->uid == new->uid) &&
                (found->gid == old->gid || found->gid == new->gid) &&
                (S_ISDIR(found->mode) || found->mtime_ns == old->mtime_ns ||
                 found->mtime_ns == new->mtime_ns);
    return fits ? FINDING_INTACT : FINDING_ALTERED;
}

static bool has_xattr(const struct vfs_xattr *xattrs, size_t count, const struct vfs_xattr *wanted)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(xattrs[i].name, wanted->name) == 0)
            return slice_equal(xattrs[i].value, wanted->value);
    return false;
}

static bool xattrs_fit(const struct comparer *comparer, struct found_id entry,
                       const struct reply *found, const struct reply *old)
{
    struct allowed allowed = allowed_for(comparer, entry);
    struct arena arena = {0};
    struct vfs_attributes new = {0};
    size_t old_count = allowed.old_xattrs && old ? old->count : 0;
    if (allowed.new_xattrs)
        new = plan_attributes(comparer->plan, comparison_object(comparer->comparison, entry).at,
                              &arena);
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
static void judge_listed(struct comparer *comparer, struct entry_list *unread,
                         struct entry_list *origins)
{
    for (struct found_id id = found_top(); id.at < found_count(comparer->found); id.at++) {
        const struct tree_entry *entry = found_entry(comparer->found, id);
        struct evidence *evidence = evidence_of(comparer, id);
        struct base_id origin = evidence->origin;
        if (!found_is_primary(comparer->found, id) || evidence->finding == FINDING_UNKNOWN)
            continue;
        struct allowed allowed = allowed_for(comparer, id);
        if (found_same(id, found_top()) && !has_base(comparer) && allowed.old_xattrs)
            continue; /* it has whatever it had before the first run */
        evidence->finding = judge_attributes(&entry->attr, allowed);
        const struct toystore_op *known =
            base_exists(origin) ? &base_entry(comparer->base, origin)->identity.version
                                : &staged_as(comparer, id)->version;
        bool is_due = base_exists(origin) && !allowed.old_xattrs;
        if (evidence->finding == FINDING_MODIFIED ||
            (op_equal(known, &entry->identity.version) && !is_due))
            continue;
        entry_list_add(unread, id.at);
        if (base_exists(origin) && has_base(comparer))
            entry_list_add(origins, origin.at);
    }
}

static void judge_objects(struct comparer *comparer)
{
    struct comparison *comparison = comparer->comparison;
    struct entry_list unread = {0}, origins = {0};
    struct inspector found_files = {.scanned = comparison->found, .entries = &unread};
    struct inspector old_files = {.scanned = comparison->goal->base, .entries = &origins};
    judge_listed(comparer, &unread, &origins);
    for (size_t i = 0; i < unread.count; i++) {
        struct found_id id = {unread.items[i]};
        struct evidence *evidence = evidence_of(comparer, id);
        struct opened found = {comparison->found, id.at, inspector_next(&found_files)};
        struct opened old = {comparison->goal->base, evidence->origin.at, NULL};
        if (base_exists(evidence->origin) && has_base(comparer))
            old.reply = inspector_next(&old_files);
        if (S_ISREG(found_entry(comparer->found, id)->attr.mode) &&
            !(old.reply ? ranges_are_equal(found, old)
                        : ranges_fingerprint(found) == staged_as(comparer, id)->fingerprint))
            evidence->finding = FINDING_MODIFIED;
        else if (!xattrs_fit(comparer, id, found.reply, old.reply))
            evidence->finding = FINDING_ALTERED;
    }
    inspector_end(&found_files);
    inspector_end(&old_files);
    free(unread.items);
    free(origins.items);
}

/* ---- names ---- */

/* Records that an entry has the contents of one of the plan's objects, and perhaps one of its
 * names. */
static void record_instance(struct comparer *comparer, struct found_id id, enum finding finding)
{
    struct comparison *comparison = comparer->comparison;
    const struct tree_entry *entry = found_entry(comparer->found, id);
    struct plan_id object = comparison_object(comparison, id), place = plan_none();
    struct plan_id directory = comparison_object(comparison, found_parent(comparer->found, id));
    const struct tree_entry *wanted = plan_entry(comparer->wanted, object);
    assert(plan_is_primary(comparer->wanted, object) && tree_same_kind(entry, wanted));
    comparison_of_plan(comparison, object)->instance = id;
    comparison_of_plan(comparison, object)->altered = finding == FINDING_ALTERED;
    comparison->times_differ = comparison->times_differ ||
                               entry->attr.mtime_ns != wanted->attr.mtime_ns ||
                               entry->attr.atime_ns != wanted->attr.atime_ns;
    if (found_same(id, found_top()))
        place = plan_top();
    else if (plan_names(comparer->wanted, directory, entry->name, object))
        place = plan_child(comparer->wanted, directory, entry->name);
    comparison_of_found(comparison, id)->place = place;
    if (plan_exists(place))
        comparison_of_plan(comparison, place)->present = true;
}

/* Returns true if an application of the plan explains why an entry is not in its place: it is in a
 * slot, or still has its name of the base. */
static bool is_on_its_way(const struct comparer *comparer, struct found_id id)
{
    struct found_id parent = found_parent(comparer->found, id);
    return comparer->comparison->mode == COMPARISON_UNDER_WAY &&
           (found_same(parent, comparer->comparison->staging) ||
            base_names(comparer->base, evidence_of(comparer, parent)->origin,
                       found_entry(comparer->found, id)->name, evidence_of(comparer, id)->origin));
}

static void check_name(struct comparer *comparer, struct found_id id)
{
    struct comparison *comparison = comparer->comparison;
    struct found_tree found = comparer->found;
    enum finding finding = evidence_of(comparer, found_primary(found, id))->finding;
    if (finding == FINDING_MODIFIED)
        comparison_of_found(comparison, id)->object = plan_none();
    if (plan_exists(comparison_object(comparison, id)))
        record_instance(comparer, id, finding);
    if (comparison_keeps(comparison, id))
        return;
    if (finding == FINDING_UNKNOWN) {
        if (!found_same(id, comparison->staging) &&
            evidence_of(comparer, found_parent(found, id))->finding != FINDING_UNKNOWN)
            note_change(comparison, found.tree, id.at, "created or replaced");
    } else if (finding != FINDING_INTACT) {
        note_change(comparison, found.tree, id.at,
                    finding == FINDING_MODIFIED ? "contents changed" : "attributes changed");
    } else if (!plan_exists(comparison_of_found(comparison, id)->place) &&
               !is_on_its_way(comparer, id)) {
        note_change(comparison, found.tree, id.at, "renamed or linked");
    }
}

/* Checks an entry of the plan that is not in its place. */
static void check_missing(struct comparer *comparer, struct plan_id id)
{
    struct comparison *comparison = comparer->comparison;
    const char *name = plan_entry(comparer->wanted, id)->name;
    struct plan_id parent = plan_parent(comparer->wanted, id);
    struct found_id directory = comparison_instance(comparison, parent);
    bool exists = found_exists(comparison_instance(comparison, id));
    bool stays = base_names(comparer->base, plan_origin(comparer->plan, parent), name,
                            plan_origin(comparer->plan, plan_primary(comparer->wanted, id)));
    if (comparison->mode == COMPARISON_UNDER_WAY && exists && !stays)
        return;
    bool explained =
        !found_exists(directory) || found_exists(found_child(comparer->found, directory, name));
    if (!explained || comparison->change_count == 0)
        note_change(comparison, comparer->wanted.tree, id.at, exists ? "moved away" : "deleted");
}

void comparison_run(const struct goal *goal, struct scanned_tree *found, enum comparison_mode mode,
                    struct comparison *ret)
{
    struct comparer comparer = {.comparison = ret,
                                .plan = &goal->plan,
                                .found = {&found->tree},
                                .base = {&goal->base->tree},
                                .wanted = plan_tree_of(&goal->plan),
                                .evidence =
                                    base_alloc(found->tree.count * sizeof(struct evidence))};
    *ret = (struct comparison){.goal = goal,
                               .found = found,
                               .mode = mode,
                               .staging = found_none(),
                               .of_found = base_alloc(found->tree.count * sizeof *ret->of_found),
                               .of_plan = base_alloc(goal->plan.tree.count * sizeof *ret->of_plan)};
    if (mode == COMPARISON_UNDER_WAY)
        ret->staging =
            found_child(comparer.found, found_top(), staging_name(found->run->name.mirror).text);
    for (struct plan_id id = plan_top(); id.at < plan_count(comparer.wanted); id.at++)
        comparison_of_plan(ret, id)->instance = found_none();
    for (size_t i = 0; i < goal->journal.staged_count; i++) {
        struct op_key room;
        map_put(&comparer.staged, op_key_of(&room, &goal->journal.staged[i].file),
                &goal->journal.staged[i]);
    }
    identify(&comparer);
    judge_objects(&comparer);
    for (struct found_id id = found_top(); id.at < found_count(comparer.found); id.at++)
        check_name(&comparer, id);
    for (struct plan_id id = plan_top(); id.at < plan_count(comparer.wanted); id.at++) {
        if (!comparison_of_plan(ret, id)->present)
            check_missing(&comparer, id);
        assert(ret->change_count > 0 || found_exists(comparison_instance(ret, id)));
    }
    map_free(&comparer.staged);
    free(comparer.evidence);
}

void comparison_print(const struct comparison *comparison)
{
    for (size_t i = 0; i < min_size(comparison->change_count, COMPARISON_NAMED_MAX); i++)
        client_say("%s", comparison->changes[i]);
    if (comparison->change_count > COMPARISON_NAMED_MAX)
        fprintf(stderr, "toystore: and %zu more changes\n",
                comparison->change_count - COMPARISON_NAMED_MAX);
}

void comparison_free(struct comparison *comparison)
{
    for (size_t i = 0; i < min_size(comparison->change_count, COMPARISON_NAMED_MAX); i++)
        free(comparison->changes[i]);
    free(comparison->of_found);
    free(comparison->of_plan);
}
