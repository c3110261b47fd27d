/* metrics_cluster: the verdict as metrics, and the ages of the last backup and of the mirrors. A
 * value that is unknown has no sample. */
#include "http/cluster.h"
#include "http/metrics.h"
#include "verdict/fields.h"

static void add_gauge(struct metrics_page *page, const char *name, const json_t *value,
                      const char *help)
{
    metrics_describe(page, name, GAUGE, help);
    if (json_is_integer(value) || json_is_boolean(value))
        metrics_printf(page, "toystore_%s %lld\n", name,
                       json_is_integer(value) ? json_integer_value(value) : json_is_true(value));
}

static bool has_same_labels(const json_t *one, const json_t *other)
{
    return field_is(one, "id", field_text(other, "id")) &&
           field_is(one, "node", field_text(other, "node")) &&
           field_is_true(one, "advisory") == field_is_true(other, "advisory");
}

static void add_warnings(struct metrics_page *page, const json_t *warnings)
{
    metrics_describe(page, "cluster_warning", GAUGE,
                     "Warnings of toystore status with this id, about this member.");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const json_t *warning = json_array_get(warnings, i);
        size_t count = 0, last = 0;
        for (size_t other = 0; other < json_array_size(warnings); other++)
            if (has_same_labels(warning, json_array_get(warnings, other))) {
                count++;
                last = other;
            }
        if (last != i)
            continue;
        metrics_printf(page, "toystore_cluster_warning{id=\"");
        metrics_add_label(page, field_text(warning, "id"));
        metrics_printf(page, "\",node=\"");
        metrics_add_label(page, field_text(warning, "node"));
        metrics_printf(page, "\",advisory=\"%s\"} %zu\n",
                       field_is_true(warning, "advisory") ? "true" : "false", count);
    }
}

static void add_verdict(struct metrics_page *page, const struct cluster_view *view)
{
    const json_t *verdict = view->verdict;
    add_gauge(page, "cluster_verdict_known", json_boolean(verdict != NULL),
              "1 if this member has a verdict about the cluster that is at most 20 s old.");
    metrics_describe(page, "cluster_verdict_age_seconds", GAUGE, "Age of that verdict.");
    if (verdict != NULL)
        metrics_printf(page, "toystore_cluster_verdict_age_seconds %.3f\n", view->age_s);
    add_gauge(page, "cluster_healthy", json_object_get(verdict, "healthy"),
              "1 if toystore status exits with 0.");
    add_gauge(page, "cluster_can_stop_nodes",
              json_object_get(json_object_get(verdict, "tolerance"), "can_stop"),
              "Storage nodes that can still fail while reads and writes go on.");
    add_gauge(page, "cluster_can_fail_nodes",
              json_object_get(json_object_get(verdict, "tolerance"), "can_fail"),
              "Storage nodes that can still be lost without a loss of data.");
    add_gauge(page, "cluster_nodes", json_object_get(verdict, "nodes"),
              "Storage nodes in the cluster's newest layout.");
    add_gauge(page, "cluster_nodes_up", json_object_get(verdict, "nodes_up"),
              "Storage nodes in that layout that answer.");
    add_gauge(page, "cluster_copies", json_object_get(verdict, "copies"),
              "Copies that the cluster keeps of each key.");
    add_gauge(page, "cluster_full_percent", json_object_get(verdict, "percent_full"),
              "Usage of the device in the cluster that will stop writes first.");
    add_gauge(page, "cluster_rebalance_advancing",
              json_object_get(json_object_get(verdict, "rebalance"), "advancing"),
              "During a rebalance or recovery, 1 if it has advanced within the last minute.");
    add_warnings(page, json_object_get(verdict, "warnings"));
}

static void add_mirrors(struct metrics_page *page, const json_t *mirrors, const char *name,
                        const char *field, const char *help)
{
    bool is_described = false;
    for (size_t i = 0; i < json_array_size(mirrors); i++) {
        const json_t *mirror = json_array_get(mirrors, i);
        if (!json_is_integer(json_object_get(mirror, field)))
            continue;
        if (!is_described)
            metrics_describe(page, name, GAUGE, help);
        is_described = true;
        metrics_printf(page, "toystore_%s{mirror=\"%s\",role=\"%s\"} %lld\n", name,
                       field_text(mirror, "name"), field_text(mirror, "role"),
                       field_number(mirror, field));
    }
}

void metrics_add_cluster(struct metrics_page *page, const struct cluster_view *view)
{
    int64_t now_s = toystore_wall_ns() / 1000000000;
    json_t *backup = verdict_backup(view->records, now_s);
    json_t *mirrors = verdict_mirrors(view->records, now_s);
    add_verdict(page, view);
    if (field_number(backup, "time_s") > 0)
        add_gauge(page, "last_backup_timestamp_seconds", json_object_get(backup, "time_s"),
                  "Start of the latest backup of the whole store, as Unix time.");
    add_gauge(page, "backup_interval_seconds", json_object_get(backup, "interval_s"),
              "How often a backup should succeed; 0 if none is expected.");
    add_mirrors(page, mirrors, "mirror_age_seconds", "age_seconds",
                "Age of a mirror's last confirmed cut.");
    add_mirrors(page, mirrors, "mirror_interval_seconds", "interval_s",
                "How often a mirror should confirm a cut; 0 if none is expected.");
    json_decref(backup);
    json_decref(mirrors);
}
