/* metrics_cluster: the verdict as metrics, and the ages of the last backup and of the mirrors. A
 * value that is unknown has no sample. */
#include "http/cluster_health.h"
#include "http/metrics.h"

static void add_gauge(struct metrics_page *page, const char *name, bool is_known,
                      unsigned long long value, const char *help)
{
    metrics_describe(page, name, GAUGE, help);
    if (is_known)
        metrics_printf(page, "toystore_%s %llu\n", name, value);
}

#define ADD_OPTIONAL_GAUGE(page, name, field, help)                                                \
    add_gauge(page, name, (field).is_known, (field).value, help)

static bool has_same_labels(const struct warning_info *one, const struct warning_info *other)
{
    return field_is(one->id, other->id) && one->advisory == other->advisory &&
           strcmp(field_or(one->node, ""), field_or(other->node, "")) == 0;
}

static void add_warnings(struct metrics_page *page, struct warning_info_list warnings)
{
    metrics_describe(page, "cluster_warning", GAUGE,
                     "Warnings of toystore status with this id, about this member.");
    FOR_ITEMS (warning, warnings) {
        const struct warning_info *last = NULL;
        size_t count = 0;
        FOR_ITEMS (other, warnings)
            if (has_same_labels(warning, other)) {
                count++;
                last = other;
            }
        if (last != warning)
            continue;
        metrics_printf(page, "toystore_cluster_warning{id=\"");
        metrics_add_label(page, warning->id);
        metrics_printf(page, "\",node=\"");
        metrics_add_label(page, field_or(warning->node, ""));
        metrics_printf(page, "\",advisory=\"%s\"} %zu\n", warning->advisory ? "true" : "false",
                       count);
    }
}

static void add_verdict(struct metrics_page *page, const struct cluster_view *view)
{
    static const struct verdict_report unknown;
    bool is_known = view->verdict != NULL;
    const struct verdict_report *verdict = is_known ? view->verdict : &unknown;
    struct optional_bool advancing =
        verdict->rebalance ? verdict->rebalance->advancing : (struct optional_bool){0};
    add_gauge(page, "cluster_verdict_known", true, is_known,
              "1 if this member has a verdict about the cluster that is at most 20 s old.");
    metrics_describe(page, "cluster_verdict_age_seconds", GAUGE, "Age of that verdict.");
    if (is_known)
        metrics_printf(page, "toystore_cluster_verdict_age_seconds %.3f\n", view->age_s);
    add_gauge(page, "cluster_healthy", is_known, verdict->healthy,
              "1 if toystore status exits with 0.");
    ADD_OPTIONAL_GAUGE(page, "cluster_can_stop_nodes", verdict->tolerance.can_stop,
                       "Storage nodes that can still fail while reads and writes go on.");
    ADD_OPTIONAL_GAUGE(page, "cluster_can_fail_nodes", verdict->tolerance.can_fail,
                       "Storage nodes that can still be lost without a loss of data.");
    add_gauge(page, "cluster_nodes", is_known, verdict->nodes,
              "Storage nodes in the cluster's newest layout.");
    add_gauge(page, "cluster_nodes_up", is_known, verdict->nodes_up,
              "Storage nodes in that layout that answer.");
    add_gauge(page, "cluster_copies", is_known, verdict->copies,
              "Replicas that the cluster keeps of each key.");
    ADD_OPTIONAL_GAUGE(page, "cluster_full_percent", verdict->percent_full,
                       "Usage of the device in the cluster that will stop writes first.");
    ADD_OPTIONAL_GAUGE(
        page, "cluster_rebalance_advancing", advancing,
        "During a rebalance or recovery, 1 if it has advanced within the last minute.");
    ADD_OPTIONAL_GAUGE(page, "cluster_open_bytes_kept", verdict->open_bytes_kept,
                       "Deleted data that only open files keep.");
    add_warnings(page, verdict->warnings);
}

enum mirror_metric { MIRROR_AGE, MIRROR_INTERVAL };

static void add_mirrors(struct metrics_page *page, struct mirror_info_list mirrors,
                        const char *name, enum mirror_metric metric, const char *help)
{
    bool is_described = false, is_age = metric == MIRROR_AGE;
    FOR_ITEMS (mirror, mirrors) {
        if (!(is_age ? mirror->age_seconds.is_known : mirror->job.interval_s.is_known))
            continue;
        if (!is_described)
            metrics_describe(page, name, GAUGE, help);
        is_described = true;
        metrics_printf(
            page, "toystore_%s{mirror=\"%s\",role=\"%s\"} %lld\n", name, mirror->name, mirror->role,
            is_age ? mirror->age_seconds.value : (long long)mirror->job.interval_s.value);
    }
}

void metrics_add_cluster(struct metrics_page *page, const struct cluster_view *view)
{
    int64_t now_s = toystore_wall_ns() / 1000000000;
    struct arena arena = {0};
    struct backup_info backup = verdict_backup(&arena, view->records, now_s);
    struct mirror_info_list mirrors = verdict_mirrors(&arena, view->records, now_s);
    add_verdict(page, view);
    if (field_or(backup.time_s, 0) > 0)
        ADD_OPTIONAL_GAUGE(page, "last_backup_timestamp_seconds", backup.time_s,
                           "Start of the latest backup of the whole store, as Unix time.");
    ADD_OPTIONAL_GAUGE(page, "backup_interval_seconds", backup.job.interval_s,
                       "How often a backup should succeed; 0 if none is expected.");
    add_mirrors(page, mirrors, "mirror_age_seconds", MIRROR_AGE,
                "Age of a mirror's last confirmed cut.");
    add_mirrors(page, mirrors, "mirror_interval_seconds", MIRROR_INTERVAL,
                "How often a mirror should confirm a cut; 0 if none is expected.");
    arena_free(&arena);
}
