/* Finds local changes; see local_change_check.h. The steps are: identify each entry, read the
 * objects whose version is unknown, check the names that exist, and look for those that are
 * missing. */
#include "mirror/receive/local_change_check.h"

#include "client/scan/file_prefetch.h"
#include "mirror/receive/staging_directory.h"
#include "tree/fileid_merge_join.h"
#include "tree/tree_entry_matching.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/keys.h"

#include <ctype.h>
#include <stdlib.h>

enum finding { FINDING_UNKNOWN, FINDING_INTACT, FINDING_ALTERED, FINDING_MODIFIED };

/* What the comparison needs to know about an entry of the directory only while it runs. */
struct evidence {
    struct base_id origin; /* the file's first hard link in the last received snapshot, or none */
    /* Result of comparing the file; FINDING_UNKNOWN unless it has an origin or was staged. */
    enum finding finding;
};

struct comparer {
    struct comparison *comparison;
    const struct plan *plan;
    struct found_tree found;
    struct base_tree base;
    struct plan_tree wanted;
    struct entry_map staged; /* an entry of the directory -> the journal's index for its FILEID */
    struct scratch_rows evidence;
};

struct comparison_of_found comparison_of_found(const struct comparison *comparison,
                                               struct found_id entry)
{
    struct comparison_of_found row;
    scratch_rows_get(&comparison->of_found,
                     found_row((struct found_tree){&comparison->found->tree}, entry), &row);
    return row;
}

struct comparison_of_plan comparison_of_plan(const struct comparison *comparison,
                                             struct plan_id entry)
{
    struct comparison_of_plan row;
    scratch_rows_get(&comparison->of_plan, plan_row(plan_tree_of(&comparison->goal->plan), entry),
                     &row);
    return row;
}

static void set_of_found(struct comparer *comparer, struct found_id entry, struct plan_id object,
                         struct plan_id place)
{
    scratch_rows_set(&comparer->comparison->of_found, found_row(comparer->found, entry),
                     &(struct comparison_of_found){object, place});
}

static void set_of_plan(struct comparer *comparer, struct plan_id entry,
                        struct comparison_of_plan row)
{
    scratch_rows_set(&comparer->comparison->of_plan, plan_row(comparer->wanted, entry), &row);
}

static struct evidence evidence_of(const struct comparer *comparer, struct found_id entry)
{
    struct evidence evidence;
    scratch_rows_get(&comparer->evidence, found_row(comparer->found, entry), &evidence);
    return evidence;
}

static void set_evidence(struct comparer *comparer, struct found_id entry, struct base_id origin,
                         enum finding finding)
{
    scratch_rows_set(&comparer->evidence, found_row(comparer->found, entry),
                     &(struct evidence){origin, finding});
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
    comparison->changes[comparison->change_count - 1] =
        base_format("%s: %s on the receiver", *path ? quote_name(path) : "/", what);
    free(path);
}

static bool has_base(const struct comparer *comparer)
{
    return comparer->comparison->goal->base->top != NULL;
}

/* Returns the journal's record of a scanned entry, which must be one that the receiver staged. */
static struct staged staged_as(const struct comparer *comparer, struct found_id entry)
{
    return journal_staged_at(&comparer->comparison->goal->journal,
                             entry_map_get(&comparer->staged, entry.at));
}

/* ---- identities ---- */

static void find_staged(struct comparer *comparer)
{
    const struct journal *journal = &comparer->comparison->goal->journal;
    struct file_join join;
    if (journal->staged.count == 0)
        return;
    file_join_init(&join, spill_space());
    for (uint32_t i = 0; i < journal->staged.count; i++) {
        struct staged staged = journal_staged_at(journal, i);
        file_join_offer(&join, &staged.file, i);
    }
    for (struct found_id id = {1}; id.at < found_count(comparer->found); id.at++) {
        struct vfs_identity identity = found_entry(comparer->found, id).identity;
        file_join_want(&join, &identity.file, id.at);
    }
    file_join_seal(&join);
    for (struct file_match match; file_join_next(&join, &match);)
        entry_map_set(&comparer->staged, match.entry, match.value);
}

static void identify(struct comparer *comparer)
{
    struct entry_map origins = pair_by_file(comparer->found.tree, comparer->base.tree);
    find_staged(comparer);
    set_of_found(comparer, found_top(), plan_top(), plan_none());
    set_evidence(comparer, found_top(), base_top(), FINDING_INTACT);
    for (struct found_id id = {1}; id.at < found_count(comparer->found); id.at++) {
        bool is_staged = entry_map_has(&comparer->staged, id.at);
        struct plan_id object = {is_staged ? staged_as(comparer, id).entry : TREE_NONE};
        struct base_id origin = base_none();
        assert(!is_staged || plan_creates(comparer->plan, object.at));
        if (!is_staged || !tree_same_kind(found_entry(comparer->found, id).attr,
                                          plan_entry(comparer->wanted, object).attr)) {
            origin.at = entry_map_get(&origins, id.at);
            object = plan_successor(comparer->plan, origin);
        }
        set_of_found(comparer, id, object, plan_none());
        set_evidence(comparer, id, origin,
                     plan_exists(object) || base_exists(origin) ? FINDING_INTACT : FINDING_UNKNOWN);
    }
    entry_map_free(&origins);
}

/* ---- attributes and contents ---- */

/* The states in which an object may be: that of the base, that of the plan, or both. While its
 * attributes are being set, it can have some of each. */
struct allowed {
    struct tree_attributes old, new;
    bool old_xattrs, new_xattrs;
};

static struct allowed allowed_for(const struct comparer *comparer, struct found_id entry)
{
    struct base_id origin = evidence_of(comparer, entry).origin;
    struct plan_id object = comparison_object(comparer->comparison, entry);
    bool is_new = plan_exists(object) && plan_item_of(comparer->plan, object).described;
    bool is_old =
        base_exists(origin) && (!is_new || comparer->comparison->mode == COMPARISON_UNDER_WAY);
    assert(is_old || is_new);
    struct tree_attributes first = is_old ? base_entry(comparer->base, origin).attr
                                          : plan_entry(comparer->wanted, object).attr;
    return (struct allowed){first, is_new ? plan_entry(comparer->wanted, object).attr : first,
                            is_old, is_new};
}

static enum finding judge_attributes(const struct tree_attributes *found, struct allowed allowed)
{
    const struct tree_attributes *old = &allowed.old, *new = &allowed.new;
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

/* Checks the scanned attributes for local changes. Adds the entries that must be read to decide to
 * `unread`, and their counterparts in the last snapshot to `origins`. */
static void judge_listed(struct comparer *comparer, struct entry_list *unread,
                         struct entry_list *origins)
{
    for (struct found_id id = found_top(); id.at < found_count(comparer->found); id.at++) {
        struct tree_entry entry = found_entry(comparer->found, id);
        struct evidence evidence = evidence_of(comparer, id);
        struct base_id origin = evidence.origin;
        if (entry.primary != id.at || evidence.finding == FINDING_UNKNOWN)
            continue;
        struct allowed allowed = allowed_for(comparer, id);
        if (found_same(id, found_top()) && !has_base(comparer) && allowed.old_xattrs)
            continue; /* it has whatever it had before the first run */
        enum finding finding = judge_attributes(&entry.attr, allowed);
        if (finding != evidence.finding)
            set_evidence(comparer, id, origin, finding);
        struct toystore_op known = base_exists(origin)
                                       ? base_entry(comparer->base, origin).identity.version
                                       : staged_as(comparer, id).version;
        bool is_due = base_exists(origin) && !allowed.old_xattrs;
        if (finding == FINDING_MODIFIED || (op_equal(&known, &entry.identity.version) && !is_due))
            continue;
        entry_list_add(unread, id.at);
        if (base_exists(origin) && has_base(comparer))
            entry_list_add(origins, origin.at);
    }
}

static void judge_objects(struct comparer *comparer)
{
    struct comparison *comparison = comparer->comparison;
    struct entry_list unread = entry_list_new(spill_space()),
                      origins = entry_list_new(spill_space());
    struct inspector found_files = {.scanned = comparison->found, .entries = &unread};
    struct inspector old_files = {.scanned = comparison->goal->base, .entries = &origins};
    judge_listed(comparer, &unread, &origins);
    while (inspector_has_more(&found_files)) {
        struct opened found = inspector_next(&found_files), old = {0};
        struct found_id id = {found.entry};
        struct base_id origin = evidence_of(comparer, id).origin;
        if (base_exists(origin) && has_base(comparer))
            old = inspector_next(&old_files);
        if (S_ISREG(found_entry(comparer->found, id).attr.mode) &&
            !(old.reply ? ranges_are_equal(found, old)
                        : ranges_fingerprint(found) == staged_as(comparer, id).fingerprint))
            set_evidence(comparer, id, origin, FINDING_MODIFIED);
        else if (!xattrs_fit(comparer, id, found.reply, old.reply))
            set_evidence(comparer, id, origin, FINDING_ALTERED);
    }
    inspector_end(&found_files);
    inspector_end(&old_files);
    entry_list_free(&unread);
    entry_list_free(&origins);
}

/* ---- names ---- */

/* Returns the planned name of `object` that the scanned entry `id` already has, or plan_none(). */
static struct plan_id find_place(const struct comparer *comparer, struct found_id id,
                                 struct plan_id object)
{
    if (found_same(id, found_top()))
        return plan_top();
    struct plan_id directory =
        comparison_object(comparer->comparison, found_parent(comparer->found, id));
    struct plan_id place =
        plan_child(comparer->wanted, directory, found_name(comparer->found, id).text);
    return plan_exists(place) && plan_same(plan_primary(comparer->wanted, place), object)
               ? place
               : plan_none();
}

/* Records that an entry has the contents of one of the plan's objects, and perhaps one of its
 * names. */
static void record_instance(struct comparer *comparer, struct found_id id, enum finding finding)
{
    struct comparison *comparison = comparer->comparison;
    struct plan_id object = comparison_object(comparison, id),
                   place = find_place(comparer, id, object);
    struct tree_entry entry = found_entry(comparer->found, id),
                      wanted = plan_entry(comparer->wanted, object);
    assert(wanted.primary == object.at && tree_same_kind(entry.attr, wanted.attr));
    struct comparison_of_plan row = comparison_of_plan(comparison, object);
    row.instance = id;
    row.altered = finding == FINDING_ALTERED;
    set_of_plan(comparer, object, row);
    comparison->times_differ = comparison->times_differ ||
                               entry.attr.mtime_ns != wanted.attr.mtime_ns ||
                               entry.attr.atime_ns != wanted.attr.atime_ns;
    if (!plan_exists(place))
        return;
    set_of_found(comparer, id, object, place);
    row = comparison_of_plan(comparison, place);
    row.present = true;
    set_of_plan(comparer, place, row);
}

/* Returns true if a partly applied plan explains why an entry lacks its planned name: it is in the
 * staging directory, or still has its name from the last snapshot. */
static bool is_on_its_way(const struct comparer *comparer, struct found_id id)
{
    struct found_id parent = found_parent(comparer->found, id);
    return comparer->comparison->mode == COMPARISON_UNDER_WAY &&
           (found_same(parent, comparer->comparison->staging) ||
            base_names(comparer->base, evidence_of(comparer, parent).origin,
                       found_name(comparer->found, id).text, evidence_of(comparer, id).origin));
}

static void check_name(struct comparer *comparer, struct found_id id)
{
    struct comparison *comparison = comparer->comparison;
    struct found_tree found = comparer->found;
    enum finding finding = evidence_of(comparer, found_primary(found, id)).finding;
    if (finding == FINDING_MODIFIED)
        set_of_found(comparer, id, plan_none(), plan_none());
    if (plan_exists(comparison_object(comparison, id)))
        record_instance(comparer, id, finding);
    if (comparison_keeps(comparison, id))
        return;
    if (finding == FINDING_UNKNOWN) {
        if (!found_same(id, comparison->staging) &&
            evidence_of(comparer, found_parent(found, id)).finding != FINDING_UNKNOWN)
            note_change(comparison, found.tree, id.at, "created or replaced");
    } else if (finding != FINDING_INTACT) {
        note_change(comparison, found.tree, id.at,
                    finding == FINDING_MODIFIED ? "contents changed" : "attributes changed");
    } else if (!plan_exists(comparison_of_found(comparison, id).place) &&
               !is_on_its_way(comparer, id)) {
        note_change(comparison, found.tree, id.at, "renamed or linked");
    }
}

/* Records a local change for a missing planned entry, unless a partly applied plan explains it. */
static void check_missing(struct comparer *comparer, struct plan_id id)
{
    struct comparison *comparison = comparer->comparison;
    struct tree_name name = plan_name(comparer->wanted, id);
    struct plan_id parent = plan_parent(comparer->wanted, id);
    struct found_id directory = comparison_instance(comparison, parent);
    bool exists = found_exists(comparison_instance(comparison, id));
    bool stays = base_names(comparer->base, plan_origin(comparer->plan, parent), name.text,
                            plan_origin(comparer->plan, plan_primary(comparer->wanted, id)));
    if (comparison->mode == COMPARISON_UNDER_WAY && exists && !stays)
        return;
    bool explained = !found_exists(directory) ||
                     found_exists(found_child(comparer->found, directory, name.text));
    if (!explained || comparison->change_count == 0)
        note_change(comparison, comparer->wanted.tree, id.at, exists ? "moved away" : "deleted");
}

void comparison_run(const struct goal *goal, struct scanned_tree *found, enum comparison_mode mode,
                    struct comparison *ret)
{
    static const struct evidence no_evidence = {{TREE_NONE}, FINDING_UNKNOWN};
    static const struct comparison_of_found unknown = {{TREE_NONE}, {TREE_NONE}};
    static const struct comparison_of_plan missing = {.instance = {TREE_NONE}};
    struct comparer comparer = {.comparison = ret,
                                .plan = &goal->plan,
                                .found = {&found->tree},
                                .base = {&goal->base->tree},
                                .wanted = plan_tree_of(&goal->plan),
                                .staged = entry_map_new(spill_space()),
                                .evidence = SCRATCH_ROWS_OF(spill_space(), no_evidence)};
    *ret = (struct comparison){.goal = goal,
                               .found = found,
                               .mode = mode,
                               .staging = found_none(),
                               .of_found = SCRATCH_ROWS_OF(spill_space(), unknown),
                               .of_plan = SCRATCH_ROWS_OF(spill_space(), missing)};
    if (mode == COMPARISON_UNDER_WAY)
        ret->staging =
            found_child(comparer.found, found_top(), staging_name(run_of(found)->name.mirror).text);
    identify(&comparer);
    judge_objects(&comparer);
    for (struct found_id id = found_top(); id.at < found_count(comparer.found); id.at++)
        check_name(&comparer, id);
    for (struct plan_id id = plan_top(); id.at < plan_count(comparer.wanted); id.at++) {
        if (!comparison_of_plan(ret, id).present)
            check_missing(&comparer, id);
        assert(ret->change_count > 0 || found_exists(comparison_instance(ret, id)));
    }
    entry_map_free(&comparer.staged);
    scratch_rows_free(&comparer.evidence);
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
    scratch_rows_free(&comparison->of_found);
    scratch_rows_free(&comparison->of_plan);
}
