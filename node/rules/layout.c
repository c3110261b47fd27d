/* layout: the ring of a numbered layout, in integers alone.
 *
 * Weighted rendezvous hashing: a member's score for a partition is -log2(u) / weight with u drawn
 * from the hash of (partition, member); the lowest score ranks first. The logarithm is fixed-point
 * and two scores are compared as fractions, so that every machine ranks alike. */
#include "rules/layout.h"

#include <stdlib.h>

#include "base/byte_order.h"
#include "base/hash.h"
#include "rules/rank.h"
#include "rules/witness_roles.h"
#include "wire/cursor.h"
#include "wire/pack.h"

/* Format 2 is for a layout with a stripe. After the members it has k, next_point, and the members'
 * points as bytes. */
enum { LAYOUT_FORMAT_STRIPED = 2, LAYOUT_STRIPE_FIELDS = 3 };
/* Format 3 is for a layout with witnesses, which has no stripe. Each member has a fifth field. */
enum { LAYOUT_FORMAT_WITNESSES = 3 };
enum { LAYOUT_FORMAT = 1, LAYOUT_FIELDS = 8, LAYOUT_MEMBER_FIELDS = 4 };

static int member_compare(const void *a, const void *b)
{
    const struct layout_member *x = a, *y = b;
    return compare_u64(x->id, y->id);
}

static uint16_t *ring_of(const struct layout *layout, size_t n)
{
    struct ranker *ranker = ranker_new(layout);
    uint16_t *owners = base_alloc((size_t)layout->partitions * n * sizeof *owners);
    for (uint32_t p = 0; p < layout->partitions; p++)
        ranker_walk(ranker, p, owners + (size_t)p * n, n);
    ranker_free(ranker);
    return owners;
}

static size_t coded_owner_count(const struct layout *layout)
{
    return min_size(min_size(layout->stripe + layout->n - 1, REPLICAS_MAX), layout->member_count);
}

void layout_set_stripe(struct layout *layout, uint32_t k, uint8_t next_point)
{
    assert(layout->stripe == 0 && k > 0 && k <= STRIPE_MAX && !layout_has_witnesses(layout));
    layout->stripe = k;
    layout->next_point = next_point;
    layout->coded_owners = ring_of(layout, coded_owner_count(layout));
}

struct layout *layout_new(uint32_t number, const uint8_t cluster[CLUSTER_ID_SIZE],
                          uint32_t partitions, uint32_t n, uint32_t w, uint32_t r,
                          const struct layout_member *members, size_t member_count)
{
    assert(number > 0 && partitions > 0 && partitions <= PARTITIONS_MAX);
    assert(n > 0 && n <= REPLICAS_MAX && w > 0 && w <= n && r > 0 && r <= n);
    assert(member_count > 0 && member_count <= MEMBERS_MAX);
    struct layout *layout = base_alloc(sizeof *layout);
    *layout = (struct layout){.number = number,
                              .partitions = partitions,
                              .n = n,
                              .w = w,
                              .r = r,
                              .member_count = member_count};
    memcpy(layout->cluster, cluster, CLUSTER_ID_SIZE);
    layout->members = base_copy(members, member_count * sizeof *members);
    qsort(layout->members, member_count, sizeof *members, member_compare);
    struct roles roles = roles_of(members, member_count, n);
    layout->data_count = roles.data_count;
    layout->witnessed = roles.active_witnesses > 0;
    layout->owners = ring_of(layout, layout_owner_count(layout));
    return layout;
}

void layout_free(struct layout *layout)
{
    if (layout == NULL)
        return;
    free(layout->members);
    free(layout->owners);
    free(layout->coded_owners);
    free(layout);
}

/* ---- as bytes ---- */

void layout_encode(struct buf *out, const struct layout *layout)
{
    bool has_roles = layout_has_witnesses(layout);
    pack_array(out, LAYOUT_FIELDS + (layout->stripe != 0 ? LAYOUT_STRIPE_FIELDS : 0));
    pack_u64(out, has_roles             ? LAYOUT_FORMAT_WITNESSES
                  : layout->stripe != 0 ? LAYOUT_FORMAT_STRIPED
                                        : LAYOUT_FORMAT);
    pack_u64(out, layout->number);
    pack_bytes(out, slice_of(layout->cluster, CLUSTER_ID_SIZE));
    pack_u64(out, layout->partitions);
    pack_u64(out, layout->n);
    pack_u64(out, layout->w);
    pack_u64(out, layout->r);
    pack_array(out, (uint32_t)layout->member_count);
    for (size_t i = 0; i < layout->member_count; i++) {
        const struct layout_member *member = &layout->members[i];
        pack_array(out, LAYOUT_MEMBER_FIELDS + (has_roles ? 1U : 0U));
        pack_u64(out, member->id);
        pack_u64(out, member->weight);
        pack_bool(out, member->gone);
        pack_bytes(out, slice_str(member->zone));
        if (has_roles)
            pack_bool(out, member->witness);
    }
    if (layout->stripe == 0)
        return;
    pack_u64(out, layout->stripe);
    pack_u64(out, layout->next_point);
    pack_bytes_head(out, layout->member_count);
    for (size_t i = 0; i < layout->member_count; i++)
        buf_append(out, &layout->members[i].point, 1);
}

static bool read_number(struct cursor *cursor, uint32_t low, uint32_t high, uint32_t *ret)
{
    uint64_t value;
    if (!cursor_u64(cursor, &value) || value < low || value > high)
        return false;
    *ret = (uint32_t)value;
    return true;
}

static bool read_member(struct cursor *cursor, node_id after, bool has_role,
                        struct layout_member *ret)
{
    uint32_t fields;
    struct slice zone;
    *ret = (struct layout_member){0};
    if (!cursor_array(cursor, &fields) || fields != LAYOUT_MEMBER_FIELDS + (has_role ? 1U : 0U) ||
        !cursor_u64(cursor, &ret->id) || ret->id <= after ||
        !read_number(cursor, 1, WEIGHT_MAX, &ret->weight) || !cursor_bool(cursor, &ret->gone) ||
        !cursor_bytes(cursor, &zone) || zone.size > ZONE_SIZE_MAX ||
        (zone.size != 0 && memchr(zone.data, 0, zone.size) != NULL))
        return false;
    if (zone.size != 0)
        memcpy(ret->zone, zone.data, zone.size);
    return !has_role || cursor_bool(cursor, &ret->witness);
}

/* The fields before the member list, into a layout that has no ring yet. */
static bool read_head(struct cursor *cursor, struct layout *ret, uint32_t *ret_members,
                      uint32_t *ret_format)
{
    uint32_t fields;
    struct slice cluster;
    *ret = (struct layout){0};
    if (!cursor_array(cursor, &fields) ||
        !read_number(cursor, LAYOUT_FORMAT, LAYOUT_FORMAT_WITNESSES, ret_format) ||
        fields !=
            LAYOUT_FIELDS + (*ret_format != LAYOUT_FORMAT_STRIPED ? 0U : LAYOUT_STRIPE_FIELDS) ||
        !read_number(cursor, 1, UINT32_MAX, &ret->number) || !cursor_bytes(cursor, &cluster) ||
        cluster.size != CLUSTER_ID_SIZE ||
        !read_number(cursor, 1, PARTITIONS_MAX, &ret->partitions) ||
        !read_number(cursor, 1, REPLICAS_MAX, &ret->n) ||
        !read_number(cursor, 1, ret->n, &ret->w) || !read_number(cursor, 1, ret->n, &ret->r) ||
        !cursor_array(cursor, ret_members) || *ret_members == 0 || *ret_members > MEMBERS_MAX)
        return false;
    memcpy(ret->cluster, cluster.data, CLUSTER_ID_SIZE);
    return true;
}

static bool read_stripe(struct cursor *cursor, struct layout *head, struct layout_member *members,
                        uint32_t count)
{
    bool used[UINT8_MAX + 1] = {false};
    uint32_t next_point;
    struct slice points;
    if (!read_number(cursor, 1, STRIPE_MAX, &head->stripe) ||
        !read_number(cursor, 0, UINT8_MAX, &next_point) || !cursor_bytes(cursor, &points) ||
        points.size != count)
        return false;
    head->next_point = (uint8_t)next_point;
    for (uint32_t i = 0; i < count; i++) {
        if (used[points.data[i]])
            return false;
        used[members[i].point = points.data[i]] = true;
    }
    return true;
}

struct layout *layout_decode(struct slice bytes)
{
    struct cursor cursor = cursor_of(bytes);
    struct layout head;
    uint32_t count, format;
    if (!read_head(&cursor, &head, &count, &format))
        return NULL;
    struct layout_member *members = base_alloc(count * sizeof *members);
    struct layout *layout = NULL;
    bool good = true;
    for (uint32_t i = 0; good && i < count; i++)
        good = read_member(&cursor, i ? members[i - 1].id : 0, format == LAYOUT_FORMAT_WITNESSES,
                           &members[i]);
    if (good && format == LAYOUT_FORMAT_WITNESSES) /* a layout has one encoding */
        good = roles_of(members, count, head.n).data_count < count;
    if (good && format == LAYOUT_FORMAT_STRIPED)
        good = read_stripe(&cursor, &head, members, count);
    if (good && cursor.at == cursor.end)
        layout = layout_new(head.number, head.cluster, head.partitions, head.n, head.w, head.r,
                            members, count);
    if (layout != NULL && head.stripe != 0)
        layout_set_stripe(layout, head.stripe, head.next_point);
    free(members);
    return layout;
}

/* ---- who owns ---- */

const struct layout_member *layout_find(const struct layout *layout, node_id id)
{
    struct layout_member wanted = {.id = id};
    return bsearch(&wanted, layout->members, layout->member_count, sizeof wanted, member_compare);
}

node_id *layout_ids(const struct layout *layout, size_t *ret_count)
{
    node_id *ids = base_alloc((layout->member_count + 1) * sizeof *ids);
    for (size_t i = 0; i < layout->member_count; i++)
        ids[i] = layout->members[i].id;
    *ret_count = layout->member_count;
    return ids;
}

size_t layout_owner_count(const struct layout *layout)
{
    return min_size(layout->n, layout->data_count + layout->witnessed);
}

size_t layout_data_owner_count(const struct layout *layout)
{
    return layout_owner_count(layout) - layout->witnessed;
}

bool layout_has_witnesses(const struct layout *layout)
{
    return layout->data_count < layout->member_count;
}

bool layout_is_standby(const struct layout *layout, const struct layout_member *member)
{
    if (!member->witness)
        return false;
    struct roles roles = roles_of(layout->members, layout->member_count, layout->n);
    return !roles_is_active_witness(&roles, member);
}

size_t layout_places(const struct layout_member *members, size_t count, uint32_t copies)
{
    struct roles roles = roles_of(members, count, copies);
    return min_size(copies, roles.data_count + (roles.active_witnesses > 0));
}

uint32_t layout_partition_count(const struct layout *layout)
{
    return layout->stripe != 0 ? 2 * layout->partitions : layout->partitions;
}

bool layout_is_coded(const struct layout *layout, uint32_t partition)
{
    return layout->stripe != 0 && partition >= layout->partitions;
}

unsigned layout_shard_quorum(const struct layout *layout)
{
    return layout->stripe + (unsigned)max_u64(layout->w, layout->n / 2 + 1) - 1;
}

void layout_majorities(uint32_t copies, size_t member_count, uint32_t *ret_w, uint32_t *ret_r)
{
    enum { FEW = 3 }; /* members: these and fewer need two copies of each write */
    uint32_t owners = (uint32_t)min_size(copies, member_count < FEW ? FEW : member_count);
    *ret_w = owners / 2 + 1;
    *ret_r = copies / 2 + 1;
}

size_t layout_owners(const struct layout *layout, uint32_t partition,
                     node_id ret_owners[REPLICAS_MAX])
{
    assert(partition < 2 * layout->partitions);
    bool coded = layout_is_coded(layout, partition);
    size_t n = coded ? coded_owner_count(layout) : layout_owner_count(layout);
    size_t row = partition < layout->partitions ? partition : partition - layout->partitions;
    const uint16_t *owners = (coded ? layout->coded_owners : layout->owners) + row * n;
    for (size_t i = 0; i < n; i++)
        ret_owners[i] = layout->members[owners[i]].id;
    return n;
}

bool layout_owns(const struct layout *layout, uint32_t partition, node_id id)
{
    node_id owners[REPLICAS_MAX];
    size_t n = layout_owners(layout, partition, owners);
    for (size_t i = 0; i < n; i++)
        if (owners[i] == id)
            return true;
    return false;
}

size_t layout_rank(const struct layout *layout, uint32_t partition, node_id *ret_ranked, size_t max)
{
    uint16_t ranked[MEMBERS_MAX];
    size_t count = min_size(max, layout->member_count);
    struct ranker *ranker = ranker_new(layout);
    ranker_walk(ranker, partition % layout->partitions, ranked, count);
    ranker_free(ranker);
    for (size_t i = 0; i < count; i++)
        ret_ranked[i] = layout->members[ranked[i]].id;
    return count;
}

size_t layout_rank_storing(const struct layout *layout, uint32_t partition, node_id *ret_ranked,
                           size_t max)
{
    size_t storing = layout->data_count + layout->witnessed;
    return layout_rank(layout, partition, ret_ranked, min_size(max, storing));
}

size_t layout_targets(const struct layout *layout, uint32_t partition,
                      bool (*failed)(void *arg, node_id id), void *arg,
                      struct layout_target ret_targets[REPLICAS_MAX])
{
    node_id ranked[MEMBERS_MAX];
    size_t n = layout_owner_count(layout);
    size_t count = layout_rank_storing(layout, partition, ranked, MEMBERS_MAX);
    size_t next = n; /* fallbacks before it are taken, or failed */
    for (size_t i = 0; i < n; i++) {
        ret_targets[i] = (struct layout_target){.owner = ranked[i], .target = ranked[i]};
        if (!failed(arg, ranked[i]))
            continue;
        while (next < count && failed(arg, ranked[next]))
            next++;
        ret_targets[i].target = next < count ? ranked[next++] : 0;
    }
    return n;
}

size_t layout_gains(const struct layout *from, const struct layout *to, node_id id,
                    uint8_t *ret_bitmap)
{
    size_t gains = 0;
    if (ret_bitmap != NULL)
        memset(ret_bitmap, 0, (to->partitions + 7) / 8);
    for (uint32_t p = 0; p < to->partitions; p++) {
        if (!layout_owns(to, p, id) || (from != NULL && layout_owns(from, p, id)))
            continue;
        gains++;
        if (ret_bitmap != NULL)
            ret_bitmap[p / 8] |= (uint8_t)(1u << (p % 8));
    }
    return gains;
}

bool partition_first_token(uint32_t partition, uint32_t partitions, struct hash128 *ret_token)
{
    if (partition >= 2 * partitions)
        return false;
    size_t prefix = partition >= partitions ? CODED_TOKEN_PREFIX : 0;
    partition %= partitions;
    /* The smallest high half h with h * Q / 2^64 >= partition. */
    __extension__ unsigned __int128 start = (unsigned __int128)partition << 64;
    uint64_t high = (uint64_t)((start + partitions - 1) / partitions);
    *ret_token = (struct hash128){{0}};
    memset(ret_token->bytes, 0xff, prefix);
    store_be(ret_token->bytes + prefix, high, 8);
    return true;
}
