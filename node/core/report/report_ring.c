/* report_ring: who owns what in the layouts that are live, and why they are not as one might wish:
 * zones are respected as far as the members allow. From memory alone. */
#include "base/name_quoting.h"
#include "core/members/members.h"
#include "core/report/report.h"
#include "core/view/view.h"
#include "rules/erasure_coding_layout.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/state/state.h"

enum { UNEVEN_PERCENT = 125 }; /* of what its weight is worth: worth a sentence */

struct zone_facts {
    const char *name;
    size_t members, alive, dead; /* nothing is known of one that is to join */
    uint32_t copies, majorities; /* partitions of which it holds a majority of the owners */
};

struct zones {
    struct zone_facts *zones;
    size_t count;
};

static const char *name_of(const struct core *core, node_id id)
{
    const struct member *member = members_find(core, id);
    return member ? member->name : "";
}

static struct zone_facts *zone_of(struct zones *zones, const char *name)
{
    for (size_t i = 0; i < zones->count; i++)
        if (strcmp(zones->zones[i].name, name) == 0)
            return &zones->zones[i];
    zones->zones[zones->count] = (struct zone_facts){.name = name};
    return &zones->zones[zones->count++];
}

static void count_partition(const struct layout *layout, uint32_t partition, struct zones *zones)
{
    node_id owners[REPLICAS_MAX];
    size_t n = layout_owners(layout, partition, owners);
    for (size_t i = 0; i < n; i++) {
        const char *name = layout_find(layout, owners[i])->zone;
        size_t same = 0, before = 0;
        for (size_t j = 0; j < n; j++) {
            bool equal = strcmp(layout_find(layout, owners[j])->zone, name) == 0;
            same += equal;
            before += equal && j < i;
        }
        struct zone_facts *zone = zone_of(zones, name);
        zone->copies++;
        zone->majorities += before == 0 && same > n / 2;
    }
}

static struct zones count_zones(const struct core *core, const struct layout *layout)
{
    struct zones zones = {.zones = base_alloc(layout->member_count * sizeof *zones.zones)};
    for (size_t i = 0; i < layout->member_count; i++) {
        struct zone_facts *zone = zone_of(&zones, layout->members[i].zone);
        zone->members++;
        bool alive = members_alive(core, layout->members[i].id);
        zone->alive += alive;
        zone->dead += !alive && members_find(core, layout->members[i].id) != NULL;
    }
    for (uint32_t p = 0; p < layout->partitions; p++)
        count_partition(layout, p, &zones);
    return zones;
}

/* ---- why ---- */

static const char *called(const struct zone_facts *zone)
{
    return zone->name[0] ? quote_name(zone->name) : "(none)";
}

/* A member may own more or less than its weight says only because of the zones. */
static void why_uneven(const struct core *core, struct arena *arena, struct text_list *why,
                       const struct layout *layout)
{
    uint64_t weights = 0, copies = (uint64_t)layout->partitions * layout_data_owner_count(layout);
    for (size_t i = 0; i < layout->member_count; i++)
        weights += layout->members[i].witness ? 0 : layout->members[i].weight;
    for (size_t i = 0; i < layout->member_count; i++) {
        const struct layout_member *member = &layout->members[i];
        if (member->witness)
            continue;
        uint64_t owns = layout_gains(NULL, layout, member->id, NULL);
        uint64_t worth = min_u64(copies * member->weight / weights, layout->partitions);
        if (owns * 100 <= worth * UNEVEN_PERCENT)
            continue;
        text_list_add(arena, why,
                      "%s owns %llu partitions where its weight is worth %llu: few other members "
                      "stand in zone %s, and each zone takes a copy first",
                      members_find(core, member->id) ? quote_name(name_of(core, member->id))
                                                     : "a newcomer",
                      (unsigned long long)owns, (unsigned long long)worth,
                      member->zone[0] ? quote_name(member->zone) : "(none)");
    }
}

static void why_zones(const struct core *core, struct arena *arena, struct text_list *why,
                      const struct layout *layout, const struct zones *zones)
{
    size_t n = layout_owner_count(layout);
    if (zones->count < n)
        text_list_add(arena, why,
                      "%zu copies in %zu zones: some zones hold more than one copy of a key, until "
                      "members join in %zu more",
                      n, zones->count, n - zones->count);
    for (size_t i = 0; i < zones->count; i++) {
        const struct zone_facts *zone = &zones->zones[i];
        if (zone->majorities != 0)
            text_list_add(arena, why,
                          "without zone %s, %u of %u partitions would be without a majority",
                          called(zone), zone->majorities, layout->partitions);
        if (zone->name[0] == 0)
            text_list_add(arena, why, "%zu member%s no zone: taken together as one", zone->members,
                          zone->members == 1 ? " has" : "s have");
        if (zone->alive == 0 && zone->dead != 0)
            text_list_add(arena, why, "no member of zone %s is alive", called(zone));
    }
    why_uneven(core, arena, why, layout);
}

void report_why(const struct core *core, struct arena *arena, struct text_list *why,
                const struct layout *layout)
{
    struct zones zones = count_zones(core, layout);
    size_t places = layout_owner_count(layout);
    if (places < layout->n)
        text_list_add(arena, why,
                      "%zu storing members for %u copies: every key has %zu until more "
                      "join",
                      places, layout->n, places);
    if (layout_has_witnesses(layout) && !layout->witnessed)
        text_list_add(
            arena, why, "%s",
            layout->n >= 3 && layout->n % 2 == 1
                ? "witnesses are on standby: the data nodes take all copies"
                : "witnesses are on standby: they need an odd number of copies, at least 3");
    if (zones.count > 1)
        why_zones(core, arena, why, layout, &zones);
    char reason[200];
    if (layout->stripe != 0 && !stripe_fits_layout(layout, reason, sizeof reason))
        text_list_add(arena, why, "only a forced removal may weaken erasure coding like this: %s",
                      reason);
    free(zones.zones);
}

/* ---- the report ---- */

static void put_zones(const struct core *core, struct arena *arena, struct layout_info *ret,
                      const struct layout *layout)
{
    struct zones zones = count_zones(core, layout);
    for (size_t i = 0; i < zones.count; i++) {
        const struct zone_facts *zone = &zones.zones[i];
        struct zone_info *info = REPORT_APPEND(arena, &ret->zones);
        info->zone = report_copy(arena, zone->name);
        info->members = zone->members;
        info->alive = zone->alive;
        info->copies = zone->copies;
    }
    free(zones.zones);
}

static void put_layout(const struct core *core, struct arena *arena, struct layout_info *ret,
                       const struct layout *layout)
{
    ret->layout = layout->number;
    ret->cluster = report_cluster_id(arena, layout->cluster);
    ret->partitions = layout->partitions;
    ret->replicas = layout->n;
    if (layout->stripe != 0)
        ret->stripe = known_u64(layout->stripe);
    ret->write_quorum = layout->w;
    ret->read_quorum = layout->r;
    for (size_t i = 0; i < layout->member_count; i++) {
        const struct layout_member *member = &layout->members[i];
        struct ring_member_info *info = REPORT_APPEND(arena, &ret->members);
        info->name = report_copy(arena, name_of(core, member->id));
        info->id = report_id(arena, member->id);
        info->weight = member->weight;
        info->zone = report_copy(arena, member->zone);
        info->owns = layout_gains(NULL, layout, member->id, NULL);
        info->alive = members_alive(core, member->id);
        if (layout_has_witnesses(layout))
            info->role = known_text(report_role(layout, member));
    }
    put_zones(core, arena, ret, layout);
    report_why(core, arena, &ret->why, layout);
}

void report_ring(const struct core *core, struct arena *arena, struct ring_report *ret)
{
    const struct layout *oldest = view_oldest(core), *newest = view_newest(core);
    if (oldest != NULL && newest != NULL && oldest->number != newest->number)
        put_layout(core, arena, REPORT_APPEND(arena, &ret->layouts), oldest);
    if (newest != NULL)
        put_layout(core, arena, REPORT_APPEND(arena, &ret->layouts), newest);
}
