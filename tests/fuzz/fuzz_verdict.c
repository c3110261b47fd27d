/* Any bytes as a member's report and as each of the cluster's records: there is always a verdict.
 */
#include "fuzz.h"

#include "../unit/report_json.h"
#include "verdict/backup_mirror_failures.h"
#include "verdict/upgrade.h"
#include "verdict/verdict.h"

#include <stdlib.h>

enum { NOW_S = 1000000 };

void fuzz_one(struct slice bytes)
{
    struct verdict_records records = {0};
    struct verdict verdict;
    json_t *report = json_loadb((const char *)bytes.data, bytes.size, JSON_ALLOW_NUL, NULL);
    json_t *sketch = json_pack(
        "{s:s, s:i, s:[{s:s, s:s, s:s, s:b}], s:{s:[{s:[{}], s:i}]}, s:{s:o?}}", "id", "1", "now_s",
        NOW_S, "members", "id", "1", "name", "n", "state", "alive", "storing", 1, "ring", "layouts",
        "members", "replicas", 3, "reports", "1", report);
    struct cluster_report *cluster = cluster_of_sketch(sketch);
    json_decref(sketch);
    for (size_t i = 0; i < RECORD_COUNT; i++) {
        records.items[i].state = RECORD_FOUND;
        buf_append(&records.items[i].value, bytes.data, bytes.size);
    }
    verdict_make(&(struct verdict_evidence){cluster, &records, NULL}, &verdict);
    assert(!field_is(verdict.report->summary, ""));

    struct upgrade upgrade = upgrade_evaluate(cluster);
    assert(upgrade.members.count == 1);
    upgrade_free(&upgrade);

    json_t *failures = job_failures_decode(bytes);
    job_failures_expire(failures, NULL, NOW_S);
    if (failures != NULL)
        job_failures_add(failures, &(struct job_failure){JOB_BACKUP, "", "host", "\xff", NOW_S});
    json_decref(failures);
    verdict_clear(&verdict);
    verdict_records_clear(&records);
    report_free(cluster);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const examples[] = {
        "999000",
        "{\"backup\":{\"subject\":\"\",\"time_s\":999000,\"runs\":2,\"host\":\"h\",\"reason\":\"a: "
        "b\"},"
        "\"mirror-1\":{\"subject\":\"m\",\"time_s\":999999,\"runs\":1,\"host\":\"h\",\"reason\":"
        "\"\"}}",
        "{\"id\":\"1\",\"ready\":true,\"secrets\":[\"a\",\"b\",\"open\"],\"absent\":[\"x\"],"
        "\"disk_bytes\":9,\"disk_free_bytes\":1,\"hints\":3,\"check_result\":\"damage\","
        "\"check_age_seconds\":77777,\"troubles\":[{\"what\":\"w\",\"member\":\"1\",\"text\":"
        "\"a (b; c); d\"}],\"protocol_waits_for\":[{\"name\":\"n\",\"why\":\"speaks no newer "
        "version than 5\"}],\"protocol_supported\":9,\"upgrade_held\":true}"};
    const char *example = examples[prng_below(prng, ARRAY_COUNT(examples))];
    buf_append(out, example, strlen(example));
}
