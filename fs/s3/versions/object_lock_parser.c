/* Parses and formats the texts of object lock; see object_lock_parser.h. */
#include "s3/versions/object_lock_parser.h"

#include "s3/name_validation.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    MS_PER_S = 1000,
    YEARS_MAX = 7000, /* a date has four digits for the year */
    DAYS_MAX = YEARS_MAX * 365
};

const char *s3_lock_mode_name(enum retention_mode mode)
{
    static const char *const names[] = {[RETENTION_NONE] = "",
                                        [RETENTION_GOVERNANCE] = "GOVERNANCE",
                                        [RETENTION_COMPLIANCE] = "COMPLIANCE"};
    return names[mode];
}

static bool mode_parse(const char *text, enum retention_mode *ret)
{
    for (*ret = RETENTION_COMPLIANCE; *ret > RETENTION_NONE; --*ret)
        if (text && strcmp(text, s3_lock_mode_name(*ret)) == 0)
            return true;
    return false;
}

void s3_lock_date_format(int64_t until_ms, char ret[S3_LOCK_DATE_SIZE])
{
    time_t seconds = until_ms / MS_PER_S;
    struct tm parts = {0};
    gmtime_r(&seconds, &parts);
    size_t size = strftime(ret, S3_LOCK_DATE_SIZE, "%Y-%m-%dT%H:%M:%S", &parts);
    snprintf(ret + size, S3_LOCK_DATE_SIZE - size, ".%03dZ", (int)(until_ms % MS_PER_S));
}

/* Parses Z, +01:00 or -01:00 into the seconds by which that zone is ahead of UTC. */
static bool zone_parse(const char *text, int64_t *ret_seconds)
{
    char day[sizeof "1970-01-01T00:00:00Z"];
    *ret_seconds = 0;
    if (strlen(text) != strlen("+00:00") || (text[0] != '+' && text[0] != '-'))
        return strcmp(text, "Z") == 0;
    snprintf(day, sizeof day, "1970-01-01T%.5s:00Z", text + 1);
    bool is_valid = s3_time_parse(slice_str(day), ret_seconds);
    *ret_seconds *= text[0] == '-' ? -1 : 1;
    return is_valid;
}

/* Parses a date of RFC 3339. Digits beyond the millisecond are dropped. */
static bool date_parse(const char *text, int64_t *ret_ms)
{
    char whole[sizeof "1970-01-01T00:00:00Z"];
    int64_t seconds = 0;
    int64_t ahead = 0;
    int64_t ms = 0;
    if (strlen(text) < sizeof whole - 1)
        return false;
    snprintf(whole, sizeof whole, "%.19sZ", text);
    const char *rest = text + sizeof whole - 2;
    if (*rest == '.')
        for (int64_t unit = MS_PER_S / 10; *++rest >= '0' && *rest <= '9'; unit /= 10)
            ms += (*rest - '0') * unit;
    if (!s3_time_parse(slice_str(whole), &seconds) || !zone_parse(rest, &ahead))
        return false;
    *ret_ms = (seconds - ahead) * MS_PER_S + ms;
    return *ret_ms >= 0;
}

bool s3_retention_parse(const char *mode, const char *date, struct version_lock *lock)
{
    lock->mode = RETENTION_NONE;
    lock->until_ms = 0;
    if (mode == NULL && date == NULL)
        return true;
    return mode_parse(mode, &lock->mode) && date && date_parse(date, &lock->until_ms);
}

bool s3_legal_hold_parse(const char *status, struct version_lock *lock)
{
    lock->legal_hold = status && strcmp(status, "ON") == 0;
    return status == NULL || lock->legal_hold || strcmp(status, "OFF") == 0;
}

enum s3_error s3_lock_configuration_parse(const struct s3_element *document,
                                          struct bucket_settings *settings)
{
    const char *enabled = s3_xml_child_text(document, "ObjectLockEnabled");
    const struct s3_element *rule = s3_xml_child(document, "Rule");
    const struct s3_element *retention = s3_xml_child(rule, "DefaultRetention");
    const char *days = s3_xml_child_text(retention, "Days");
    const char *years = s3_xml_child_text(retention, "Years");
    if (enabled == NULL || strcmp(enabled, "Enabled") != 0)
        return S3_MALFORMED_XML;
    settings->object_lock = true;
    settings->default_mode = RETENTION_NONE;
    settings->default_days = settings->default_years = 0;
    if (rule == NULL)
        return S3_OK;
    const char *period = days ? days : years;
    if (!mode_parse(s3_xml_child_text(retention, "Mode"), &settings->default_mode) ||
        period == NULL || (days && years))
        return S3_MALFORMED_XML;
    char *end = NULL;
    long long count = strtoll(period, &end, 10);
    if (end == period || *end != '\0')
        return S3_MALFORMED_XML;
    if (count < 1 || count > (days ? DAYS_MAX : YEARS_MAX))
        return S3_INVALID_RETENTION_PERIOD;
    *(days ? &settings->default_days : &settings->default_years) = (uint32_t)count;
    return S3_OK;
}

int64_t s3_default_retention_end(const struct bucket_settings *settings, int64_t now_ns)
{
    const int64_t ns_per_s = 1000000000;
    time_t seconds = now_ns / ns_per_s;
    struct tm parts = {0};
    gmtime_r(&seconds, &parts);
    parts.tm_year += (int)min_u64(settings->default_years, YEARS_MAX);
    parts.tm_mday += (int)min_u64(settings->default_days, DAYS_MAX);
    return (int64_t)timegm(&parts) * MS_PER_S;
}
