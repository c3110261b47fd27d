/* versions: finds object versions whose data file has lost its name, and data files whose version
 * list is lost. In each slot of a bucket (rules/annex.h), the number of data files must lie within
 * the tallies of the lists. The command line reads the lists to name the versions.
 *
 * A list names a data file before that exists and until it is gone. A suspect is tied to all
 * entries of its slot, so a change between the passes clears it. */
#include "core/check/check_priv.h"

#include "rules/annex.h"

#include <stdio.h>
#include <stdlib.h>

struct version_entry {
    uint64_t rdev;
    uint64_t digest; /* of its op */
};

struct slot {
    uint16_t number;
    uint64_t needed, allowed, found;
    uint64_t digest;
};

void versions_note_entry(struct directory_node *parent, const struct version *entry)
{
    if (entry->kind == TOYSTORE_DIRECTORY || !(entry->attributes.flags & FLAG_VERSIONED))
        return;
    struct version_entry noted = {
        entry->attributes.rdev,
        hash64_seeded(slice_of(entry->op.session.bytes, SESSION_SIZE), entry->op.sequence)};
    buf_append(&parent->version_entries, &noted, sizeof noted);
}

static void count_entries(struct map *slots, const struct directory_node *node,
                          enum annex_kind kind)
{
    struct version_entry entry;
    for (size_t at = 0; at < node->version_entries.size; at += sizeof entry) {
        memcpy(&entry, buf_slice(&node->version_entries).data + at, sizeof entry);
        uint16_t number = version_slot(entry.rdev);
        struct slot *slot = map_get(slots, slice_of(&number, sizeof number));
        if (slot == NULL) {
            slot = base_copy(&(struct slot){.number = number}, sizeof *slot);
            map_put(slots, slice_of(&number, sizeof number), slot);
        }
        slot->digest += entry.digest;
        if (kind == ANNEX_LISTS) {
            slot->needed += version_tally_unpack(entry.rdev).needed;
            slot->allowed += version_tally_unpack(entry.rdev).allowed;
        } else {
            slot->found++;
        }
    }
}

/* The annex of a directory with a quota is inside that of its bucket, and counts there. */
static void count_annex(const struct check *check, const struct directory_node *bucket,
                        enum annex_kind kind, struct map *slots)
{
    struct buf prefix = {0};
    annex_prefix(&prefix, bucket->prefix, kind);
    struct directory_node *queue = map_get(&check->directories.by_prefix, buf_slice(&prefix));
    buf_free(&prefix);
    if (queue == NULL || queue->names == NULL ||
        !slice_equal(queue->names->parent->prefix, slice_str(HIDDEN_ROOT)))
        return;
    queue->next_queued = NULL;
    while (queue != NULL) {
        const struct directory_node *node = queue;
        queue = node->next_queued;
        count_entries(slots, node, kind);
        for (const struct edge *edge = node->children; edge; edge = edge->next_of_parent) {
            if (edge->leads & VIEW_LIVE) {
                edge->child->next_queued = queue;
                queue = edge->child;
            }
        }
    }
}

static void note_slot(struct check *check, const struct directory_node *bucket,
                      const struct slot *slot)
{
    char key[sizeof VERSION_SLOT_KEY "0123456789abcdef-0123"];
    struct buf entry = {0};
    snprintf(key, sizeof key, VERSION_SLOT_KEY "%016llx-%04x",
             (unsigned long long)hash64(bucket->prefix), slot->number);
    key_join(&entry, bucket->prefix, slice_str(VERSION_SLOT_NAME));
    suspect_note(
        check,
        &(struct suspect){.kind = slot->found < slot->needed ? CHECK_LOST : CHECK_UNREACHABLE_FILE,
                          .key = slice_str(key),
                          .version.sequence = slot->digest,
                          .entry = buf_slice(&entry),
                          .views = VIEW_LIVE});
    buf_free(&entry);
}

void versions_compare(struct check *check, const struct directory_node *bucket)
{
    struct map slots = {0};
    count_annex(check, bucket, ANNEX_LISTS, &slots);
    count_annex(check, bucket, ANNEX_VERSIONS, &slots);
    MAP_EACH(entry, &slots)
    {
        struct slot *slot = entry->value;
        if (slot->found < slot->needed || slot->found > slot->allowed)
            note_slot(check, bucket, slot);
        free(slot);
    }
    map_free(&slots);
}
