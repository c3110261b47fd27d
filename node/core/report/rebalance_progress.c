/* rebalance_progress: see rebalance_progress.h. */
#include "core/report/rebalance_progress.h"

#include "core/move/move.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/chunk_refetch.h"
#include "core/replica/tree.h"
#include "core/view/view.h"
#include "wire/reports.h"

enum {
    SAMPLE_INTERVAL_S = 10, /* so that the samples span two minutes */
    /* A replacement takes two changes of the layout. Work that resumes this soon is one transfer.
     */
    RESUME_S = 10,
    NEWCOMER_LAYOUTS = 2
};

static uint64_t saturating_sub(uint64_t from, uint64_t amount)
{
    return from - min_u64(from, amount);
}

/* Returns the layout before the current or last rebalance, or NULL. */
static const struct layout *layout_before(const struct core *core)
{
    const struct layout *newest = view_newest(core);
    return view_oldest(core) != newest ? view_oldest(core) : view_layout(core, newest->number - 1);
}

static bool is_newcomer(const struct core *core)
{
    uint32_t newest = view_newest(core)->number;
    for (uint32_t age = 1; age <= NEWCOMER_LAYOUTS && age < newest; age++) {
        const struct layout *layout = view_layout(core, newest - age);
        if (layout == NULL || layout_find(layout, core->id) == NULL)
            return true;
    }
    return false;
}

/* Estimates the records and chunks copied before a restart, assuming evenly spread chunks. */
static void note_earlier_work(struct core *core, struct transfer *transfer)
{
    if (view_newest(core) == NULL || layout_before(core) == NULL)
        return;
    const struct body_report *report = body_status_report(core);
    uint64_t missing = body_status_counts(core).to_fetch, heads = missing, keys = 0, gained = 0;
    bool is_all_new = is_newcomer(core);
    for (uint32_t partition = 0; partition < view_partition_count(core); partition++) {
        keys += tree_key_count(core, partition);
        if (is_all_new || !layout_owns(layout_before(core), partition, core->id))
            gained += tree_key_count(core, partition);
    }
    for (size_t i = 0; i < report->disk_count; i++)
        heads += report->disks[i].bodies;
    double share = (double)gained / (double)max_u64(keys, 1);
    transfer->earlier_records = gained;
    transfer->earlier_chunks = saturating_sub((uint64_t)((double)heads * share), missing);
}

static void add_sample(struct transfer *transfer, const struct transfer_sample *sample)
{
    if (transfer->sample_count == TRANSFER_SAMPLES)
        memmove(transfer->samples, transfer->samples + 1,
                --transfer->sample_count * sizeof *transfer->samples);
    transfer->samples[transfer->sample_count++] = *sample;
}

static void transfer_begin(struct transfer *transfer, const struct transfer_sample *sample)
{
    transfer->first = *sample;
    transfer->earlier_records = transfer->earlier_chunks = transfer->sample_count = 0;
    add_sample(transfer, sample);
}

static void observe_onset(struct transfer_onset *onset, bool has_backlog_grown, uint64_t now_us,
                          uint64_t count)
{
    if (has_backlog_grown || (!onset->has_advanced && count == onset->count))
        *onset = (struct transfer_onset){.at_us = now_us, .count = count};
    else
        onset->has_advanced = true;
}

void transfer_observe(struct core *core, struct transfer *transfer, bool is_running,
                      struct transfer_backlog backlog)
{
    const struct transfer_sample previous = transfer->latest;
    bool has_copied =
        transfer->state != TRANSFER_UNOBSERVED && move_records_taken(core) != previous.records;
    const struct transfer_sample now = {
        .at_us = core->now_us,
        .records = move_records_taken(core),
        .copying_us = previous.copying_us + (has_copied ? core->now_us - previous.at_us : 0),
        .chunks = filler_status(core).filled,
        .partitions =
            previous.partitions + saturating_sub(transfer->backlog.unheld, backlog.unheld),
        .given =
            previous.given + saturating_sub(transfer->backlog.keys_to_give, backlog.keys_to_give)};
    observe_onset(&transfer->catching_up, backlog.unheld > transfer->backlog.unheld, now.at_us,
                  now.partitions);
    observe_onset(&transfer->giving, backlog.keys_to_give > transfer->backlog.keys_to_give,
                  now.at_us, now.given);
    transfer->latest = now;
    transfer->backlog = backlog;
    if (!is_running) {
        if (transfer->state == TRANSFER_RUNNING) {
            transfer->last = now;
            transfer->state = TRANSFER_ENDED;
        } else if (transfer->state == TRANSFER_UNOBSERVED) {
            transfer->state = TRANSFER_NONE;
        }
        return;
    }
    if (transfer->state == TRANSFER_UNOBSERVED) {
        transfer_begin(transfer, &now);
        note_earlier_work(core, transfer);
    } else if (transfer->state == TRANSFER_NONE ||
               (transfer->state == TRANSFER_ENDED &&
                now.at_us - transfer->last.at_us > RESUME_S * 1000000ULL)) {
        transfer_begin(transfer, &previous); /* the work has begun between the two */
    }
    transfer->state = TRANSFER_RUNNING;
    transfer->last = now;
    if (now.at_us - transfer->samples[transfer->sample_count - 1].at_us >=
        SAMPLE_INTERVAL_S * 1000000ULL)
        add_sample(transfer, &now);
}

/* Returns true if this node has caught up on the partition, in this layout or the previous one. */
static bool is_complete(struct core *core, uint32_t partition)
{
    const struct partition *state = view_partition(core, partition);
    const struct layout *before = layout_before(core);
    if (state->mute)
        return false;
    return state->held.layout == view_newest(core)->number ||
           (before != NULL && state->held.layout >= before->number &&
            layout_owns(before, partition, core->id));
}

/* Sums up this node's partitions in the newest layout, from `first` to before `end`. */
static struct share_info count_share(struct core *core, uint32_t first, uint32_t end)
{
    struct share_info share = {0};
    for (uint32_t partition = first; partition < end; partition++) {
        if (!layout_owns(view_newest(core), partition, core->id))
            continue;
        share.owned++;
        share.owned_records += tree_key_count(core, partition);
        if (!is_complete(core, partition))
            continue;
        share.complete++;
        share.complete_records += tree_key_count(core, partition);
    }
    return share;
}

/* Returns how far a counter has advanced since the oldest sample, or since it began to advance if
 * that is later. */
static struct rate_info *measure_rate(struct arena *arena, const struct transfer_onset *onset,
                                      uint64_t oldest_us, uint64_t oldest_count, uint64_t last_us,
                                      uint64_t count)
{
    struct rate_info *rate = arena_alloc(arena, sizeof *rate);
    rate->count = count - max_u64(onset->count, oldest_count);
    rate->ms = (last_us - max_u64(onset->at_us, oldest_us)) / 1000;
    return rate;
}

void transfer_report(struct core *core, const struct transfer *transfer, struct arena *arena,
                     struct transfer_info *ret)
{
    const struct transfer_sample *first = &transfer->first, *last = &transfer->last;
    const struct transfer_sample *oldest = &transfer->samples[0];
    ret->replicated_share = count_share(core, 0, view_ring_size(core));
    ret->coded_share = count_share(core, view_ring_size(core), view_partition_count(core));
    if (transfer->state == TRANSFER_RUNNING || transfer->state == TRANSFER_ENDED) {
        ret->began_ago_ms = known_u64((core->now_us - first->at_us) / 1000);
        ret->done_records = known_u64(transfer->earlier_records + last->records - first->records);
        ret->done_chunks = known_u64(transfer->earlier_chunks + last->chunks - first->chunks);
    }
    if (transfer->state == TRANSFER_ENDED)
        ret->ended_ago_ms = known_u64((core->now_us - last->at_us) / 1000);
    if (transfer->state == TRANSFER_RUNNING) {
        ret->copying_ms = known_u64((last->copying_us - first->copying_us) / 1000);
        ret->copying_records = known_u64(last->records - first->records);
        ret->recent_ms = known_u64((last->at_us - oldest->at_us) / 1000);
        ret->recent_records = known_u64(last->records - oldest->records);
        ret->recent_chunks = known_u64(last->chunks - oldest->chunks);
        ret->recent_partitions = measure_rate(arena, &transfer->catching_up, oldest->at_us,
                                              oldest->partitions, last->at_us, last->partitions);
        ret->recent_given = measure_rate(arena, &transfer->giving, oldest->at_us, oldest->given,
                                         last->at_us, last->given);
    }
}
