/* s3_object_versions: finds object versions whose data file has lost its name, and data files whose
 * version list is lost. In each slot of a bucket (rules/hidden_bucket_dirs.h), the number of data
 * files must lie within the tallies of the lists. The command line reads the lists to name the
 * versions.
 *
 * A list names a data file before that exists and until it is gone. A suspect is tied to all
 * entries of its slot, so a change between the passes clears it. */
#include "core/check/check_priv.h"

#include "rules/hidden_bucket_dirs.h"

#include <stdio.h>
#include <stdlib.h>

struct slot {
    uint16_t number;
    uint64_t needed, allowed, found;
    uint64_t digest;
};

void versions_note_entry(struct directories *directories, const struct version *entry)
{
    if (entry->kind == TOYSTORE_DIRECTORY || !(entry->attributes.flags & FLAG_VERSIONED))
        return;
    struct version_entry noted = {
        entry->attributes.rdev,
        hash64_seeded(slice_of(entry->op.session.bytes, SESSION_SIZE), entry->op.sequence)};
    buf_append(&directories->version_entries, &noted, sizeof noted);
}

static void count_entries(struct directory_table *table, struct map *slots,
                          const struct directory_node *node, enum annex_kind kind)
{
    struct version_entry entry;
    for (uint64_t i = 0; directory_version_entry_at(table, node, i, &entry); i++) {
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

static bool is_in_hidden_root(struct directory_table *table, const struct directory_node *annex)
{
    struct buf key = {0};
    struct edge edge;
    bool is_in = directory_name_at(table, annex, annex->names.count - 1, &edge) &&
                 slice_equal(key_parent(edge_key(table, &edge, &key)), slice_str(HIDDEN_ROOT));
    buf_free(&key);
    return is_in;
}

/* Counts into `slots` the version entries at any depth in the bucket's hidden directory `kind`. */
static void count_annex(struct directory_table *table, struct slice bucket, enum annex_kind kind,
                        struct map *slots)
{
    struct scratch_array queue = {0}; /* indexes of directories */
    struct directory_node node;
    if (!directories_find_annex(table, bucket, kind, &node) || !is_in_hidden_root(table, &node))
        return;
    scratch_append(table->scratch, &queue, &node.index, sizeof node.index);
    for (uint64_t at = 0, index; at < queue.size; at += sizeof index) {
        struct edge edge;
        scratch_read(table->scratch, &queue, at, &index, sizeof index);
        if (!directory_get(table, index, &node))
            break;
        count_entries(table, slots, &node, kind);
        for (uint64_t i = 0; directory_child_at(table, &node, i, &index); i++)
            if (edge_get(table, index, &edge) && (edge.leads & VIEW_LIVE))
                scratch_append(table->scratch, &queue, &edge.child, sizeof edge.child);
    }
    scratch_array_free(table->scratch, &queue);
}

static void note_slot(struct check *check, struct slice bucket, const struct slot *slot)
{
    char key[sizeof VERSION_SLOT_KEY "0123456789abcdef-0123"];
    struct buf entry = {0};
    snprintf(key, sizeof key, VERSION_SLOT_KEY "%016llx-%04x", (unsigned long long)hash64(bucket),
             slot->number);
    key_join(&entry, bucket, slice_str(VERSION_SLOT_NAME));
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
    struct directory_table *table = &check->directories.table;
    struct map slots = {0}; /* at most 65,536 */
    struct buf prefix = {0};
    directory_prefix(table, bucket, &prefix);
    count_annex(table, buf_slice(&prefix), ANNEX_LISTS, &slots);
    count_annex(table, buf_slice(&prefix), ANNEX_VERSIONS, &slots);
    MAP_VALUES (struct slot, slot, &slots) {
        if (slot->found < slot->needed || slot->found > slot->allowed)
            note_slot(check, buf_slice(&prefix), slot);
        free(slot);
    }
    map_free(&slots);
    buf_free(&prefix);
}
