/* Barriers; see unsearchable_parent_dirs.h. Linux checks a user's own entry first, then all entries
 * of the user's groups, of which one must suffice, and the permissions of others only if there is
 * no such entry.
 */
#include "client/access/unsearchable_parent_dirs.h"

#include <endian.h>
#include <jansson.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdlib.h>

enum { ROOT = 0, ALL = 7, SEARCH = 1, GROUP_SHIFT = 3, OWNER_SHIFT = 6 };

/* The permissions of a file or a barrier. The owner and the owning group are ordinary entries. */
struct rights {
    struct access_entry *entries;
    size_t count;
    uint8_t other;
};

/* ---- questions ---- */

static struct access_entry *rights_find(const struct rights *rights, bool is_group, uint32_t id)
{
    for (size_t i = 0; i < rights->count; i++)
        if (rights->entries[i].is_group == is_group && rights->entries[i].id == id)
            return &rights->entries[i];
    return NULL;
}

/* Returns the permissions that the user certainly has, or that each member of the group has who
 * lacks a user entry. */
static uint8_t rights_sure(const struct rights *rights, bool is_group, uint32_t id)
{
    const struct access_entry *entry = rights_find(rights, is_group, id);
    if (entry != NULL)
        return entry->permissions;
    uint8_t common = rights->other;
    for (size_t i = 0; i < rights->count; i++)
        common &= rights->entries[i].is_group ? rights->entries[i].permissions : ALL;
    return common;
}

/* Returns every permission that a user without a user entry may have. */
static uint8_t rights_of_unnamed(const struct rights *rights)
{
    uint8_t any = rights->other;
    for (size_t i = 0; i < rights->count; i++)
        any |= rights->entries[i].is_group ? rights->entries[i].permissions : 0;
    return any;
}

static bool barrier_admits(const struct rights *barrier, bool is_group, uint32_t id)
{
    return (!is_group && id == ROOT) || rights_sure(barrier, is_group, id) != 0;
}

/* Returns true if the barrier admits every user to whom `rights` gives anything. */
static bool barrier_admits_all(const struct rights *barrier, const struct rights *rights)
{
    for (size_t i = 0; i < rights->count; i++) {
        const struct access_entry *entry = &rights->entries[i];
        if (entry->permissions != 0 && !barrier_admits(barrier, entry->is_group, entry->id))
            return false;
    }
    for (size_t i = 0; i < barrier->count; i++) {
        const struct access_entry *entry = &barrier->entries[i];
        uint8_t at_stake = entry->is_group ? rights->other : rights_of_unnamed(rights);
        if (!barrier_admits(barrier, entry->is_group, entry->id) && at_stake != 0 &&
            rights_find(rights, entry->is_group, entry->id) == NULL)
            return false;
    }
    return rights->other == 0 || barrier->other != 0;
}

/* ---- from and to attributes ---- */

static void rights_add(struct rights *rights, bool is_group, uint32_t id, unsigned permissions)
{
    if (rights_find(rights, is_group, id) != NULL)
        return;
    rights->entries = base_realloc(rights->entries, (rights->count + 1) * sizeof *rights->entries);
    rights->entries[rights->count++] = (struct access_entry){is_group, (uint8_t)permissions, id};
}

/* Returns the permissions that a file's mode and ACL grant, masked with `kept`. The caller frees
 * the entries. */
static struct rights rights_of_file(const struct stat *attr, struct slice acl, unsigned kept)
{
    struct rights rights = {.other = (uint8_t)(attr->st_mode & kept)};
    unsigned mask = attr->st_mode >> GROUP_SHIFT & kept;
    struct posix_acl_xattr_entry entry;
    if ((attr->st_mode & S_IRWXG) == 0) /* Linux ignores an ACL whose mask is empty */
        acl.size = 0;
    rights_add(&rights, false, attr->st_uid, attr->st_mode >> OWNER_SHIFT & kept);
    for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof entry <= acl.size;
         at += sizeof entry) {
        memcpy(&entry, acl.data + at, sizeof entry);
        unsigned tag = le16toh(entry.e_tag);
        unsigned permissions = le16toh(entry.e_perm) & mask;
        uint32_t id = tag == ACL_GROUP_OBJ ? attr->st_gid : le32toh(entry.e_id);
        struct access_entry *same_group = tag == ACL_GROUP ? rights_find(&rights, true, id) : NULL;
        if (same_group != NULL)
            same_group->permissions |= (uint8_t)permissions;
        else if (tag == ACL_USER || tag == ACL_GROUP_OBJ || tag == ACL_GROUP)
            rights_add(&rights, tag != ACL_USER, id, permissions);
    }
    rights_add(&rights, true, attr->st_gid, mask);
    return rights;
}

static void append_acl_entry(struct buf *acl, unsigned tag, unsigned permissions, uint32_t id)
{
    struct posix_acl_xattr_entry entry = {htole16((uint16_t)tag), htole16((uint16_t)permissions),
                                          htole32(id)};
    buf_append(acl, &entry, sizeof entry);
}

static bool is_named(const struct access_entry *entry, const struct stat *attr)
{
    return entry->id != (entry->is_group ? attr->st_gid : attr->st_uid);
}

static void append_named(struct buf *acl, const struct rights *rights, const struct stat *attr,
                         bool groups)
{
    for (size_t i = 0; i < rights->count; i++) {
        const struct access_entry *entry = &rights->entries[i];
        if (entry->is_group == groups && is_named(entry, attr))
            append_acl_entry(acl, groups ? ACL_GROUP : ACL_USER, entry->permissions, entry->id);
    }
}

static int compare_ids(const void *left, const void *right)
{
    const struct access_entry *a = left;
    const struct access_entry *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

/* Sets attr->st_gid to a group that has all permissions of `mask`, or else to root's, because a
 * mount of an older release without -o acl gives the whole mask to the owning group. */
static void choose_group(const struct rights *rights, uint8_t mask, struct stat *attr)
{
    uint32_t group = ROOT;
    if (rights_sure(rights, true, attr->st_gid) == mask)
        return;
    for (size_t i = 0; i < rights->count; i++)
        if (rights->entries[i].is_group && rights->entries[i].permissions == mask)
            group = rights->entries[i].id;
    if (group != attr->st_gid)
        attr->st_mode &= ~(mode_t)S_ISGID;
    attr->st_gid = group;
}

/* Converts `rights` to a file's mode and ACL. `rights` must give nothing to others, and have an
 * entry for attr->st_uid. */
static void rights_to_file(struct rights *rights, struct stat *attr, struct buf *ret_acl)
{
    uint8_t mask = 0;
    bool has_named = false;
    qsort(rights->entries, rights->count, sizeof *rights->entries, compare_ids);
    for (size_t i = 0; i < rights->count; i++)
        if (rights->entries[i].is_group || rights->entries[i].id != attr->st_uid)
            mask |= rights->entries[i].permissions;
    choose_group(rights, mask, attr);
    unsigned owner = rights_sure(rights, false, attr->st_uid);
    attr->st_mode &= ~(mode_t)0777;
    attr->st_mode |= owner << OWNER_SHIFT | (unsigned)mask << GROUP_SHIFT;
    for (size_t i = 0; i < rights->count; i++)
        has_named |= is_named(&rights->entries[i], attr);
    if (!has_named || mask == 0)
        return;
    uint32_t version = htole32(POSIX_ACL_XATTR_VERSION);
    uint32_t none = (uint32_t)ACL_UNDEFINED_ID;
    buf_append(ret_acl, &version, sizeof version);
    append_acl_entry(ret_acl, ACL_USER_OBJ, owner, none);
    append_named(ret_acl, rights, attr, false);
    append_acl_entry(ret_acl, ACL_GROUP_OBJ, rights_sure(rights, true, attr->st_gid), none);
    append_named(ret_acl, rights, attr, true);
    append_acl_entry(ret_acl, ACL_MASK, mask, none);
    append_acl_entry(ret_acl, ACL_OTHER, 0, none);
}

/* ---- narrowing ---- */

/* Computes the permissions that both arguments grant. Others get none, because a mount without ACLs
 * does not enforce an entry that denies. */
static struct rights rights_intersect(const struct rights *file, const struct rights *barrier)
{
    struct rights both = {0};
    size_t count = file->count + barrier->count;
    for (size_t turn = 0; turn < 2 * count; turn++) { /* first the groups, then the users */
        size_t i = turn < count ? turn : turn - count;
        const struct access_entry *entry =
            i < file->count ? &file->entries[i] : &barrier->entries[i - file->count];
        if (entry->is_group != (turn < count))
            continue;
        uint8_t had = rights_sure(file, entry->is_group, entry->id);
        uint8_t keeps = barrier_admits(barrier, entry->is_group, entry->id) ? had : 0;
        /* A user without an entry gets the permissions of groups, which may be too many. */
        bool must_deny =
            !entry->is_group && rights_of_unnamed(&both) != 0 &&
            (i < file->count ? (rights_of_unnamed(&both) & ~had) != 0 : entry->permissions == 0);
        bool is_root = !entry->is_group && entry->id == ROOT;
        if ((keeps != 0 || must_deny) && (!is_root || i < file->count))
            rights_add(&both, entry->is_group, entry->id, keeps);
    }
    return both;
}

static struct rights rights_of_barrier(const struct barrier *barrier)
{
    return (struct rights){base_copy(barrier->entries, sizeof barrier->entries), barrier->count,
                           barrier->other};
}

bool barriers_narrow(const struct barriers *barriers, struct stat *attr, struct slice acl,
                     struct buf *ret_acl)
{
    struct rights file = rights_of_file(attr, acl, ALL);
    unsigned owner = attr->st_mode >> OWNER_SHIFT & ALL;
    bool is_narrowed = false;
    for (size_t i = 0; i < barriers->count; i++) {
        struct rights barrier = rights_of_barrier(&barriers->items[i]);
        bool keeps_owner = barrier_admits(&barrier, false, attr->st_uid);
        if (!keeps_owner || !barrier_admits_all(&barrier, &file)) {
            struct rights both = rights_intersect(&file, &barrier);
            free(file.entries);
            file = both;
            is_narrowed = true;
        }
        if (!keeps_owner) { /* an owner could change the mode */
            attr->st_uid = ROOT;
            attr->st_mode &= ~(mode_t)S_ISUID;
        }
        rights_add(&file, false, attr->st_uid, owner);
        free(barrier.entries);
    }
    if (is_narrowed)
        rights_to_file(&file, attr, ret_acl);
    free(file.entries);
    return is_narrowed;
}

/* ---- lists ---- */

void barriers_add(struct barriers *barriers, const struct stat *attr, struct slice acl)
{
    struct rights rights = rights_of_file(attr, acl, SEARCH);
    struct rights everybody = {.other = SEARCH};
    bool is_implied = barrier_admits_all(&rights, &everybody);
    for (size_t i = 0; i < barriers->count && !is_implied; i++) {
        struct rights earlier = rights_of_barrier(&barriers->items[i]);
        is_implied = barrier_admits_all(&rights, &earlier);
        free(earlier.entries);
    }
    if (!is_implied) {
        bool fits = barriers->count < BARRIERS_MAX && rights.count <= BARRIER_IDS_MAX;
        barriers->count += barriers->count < BARRIERS_MAX;
        struct barrier *barrier = &barriers->items[barriers->count - 1];
        *barrier = (struct barrier){0};
        if (fits) {
            *barrier = (struct barrier){.count = rights.count, .other = rights.other};
            memcpy(barrier->entries, rights.entries, rights.count * sizeof *rights.entries);
        }
    }
    free(rights.entries);
}

void barriers_remove_implied(struct barriers *barriers, const struct stat *attr, struct slice acl)
{
    struct rights directory = rights_of_file(attr, acl, SEARCH);
    size_t kept = 0;
    for (size_t i = 0; i < barriers->count; i++) {
        struct rights barrier = rights_of_barrier(&barriers->items[i]);
        if (!barrier_admits_all(&barrier, &directory))
            barriers->items[kept++] = barriers->items[i];
        free(barrier.entries);
    }
    barriers->count = kept;
    free(directory.entries);
}

/* The encoding is [[others may search, [[is a group, id, may search], ...]], ...]. */
json_t *barriers_encode(const struct barriers *barriers)
{
    json_t *json = json_array();
    for (size_t i = 0; i < barriers->count; i++) {
        const struct barrier *barrier = &barriers->items[i];
        json_t *entries = json_array();
        for (const struct access_entry *entry = barrier->entries;
             entry < barrier->entries + barrier->count; entry++)
            json_array_append_new(entries, json_pack("[b,I,b]", entry->is_group,
                                                     (json_int_t)entry->id, entry->permissions));
        json_array_append_new(json, json_pack("[b,o]", barrier->other, entries));
    }
    return json;
}

static bool barrier_decode(json_t *json, struct barrier *ret)
{
    json_t *entries;
    int other;
    if (json_unpack(json, "[b,o]", &other, &entries) != 0 || !json_is_array(entries) ||
        json_array_size(entries) > BARRIER_IDS_MAX)
        return false;
    *ret = (struct barrier){.count = json_array_size(entries), .other = other ? SEARCH : 0};
    for (size_t i = 0; i < ret->count; i++) {
        int is_group;
        int admits;
        json_int_t id;
        if (json_unpack(json_array_get(entries, i), "[b,I,b]", &is_group, &id, &admits) != 0 ||
            id < 0 || id > UINT32_MAX)
            return false;
        ret->entries[i] = (struct access_entry){is_group != 0, admits ? SEARCH : 0, (uint32_t)id};
    }
    return true;
}

bool barriers_decode(json_t *json, struct barriers *ret)
{
    *ret = (struct barriers){0};
    if (!json_is_array(json) || json_array_size(json) > BARRIERS_MAX)
        return false;
    for (; ret->count < json_array_size(json); ret->count++)
        if (!barrier_decode(json_array_get(json, ret->count), &ret->items[ret->count]))
            return false;
    return true;
}
