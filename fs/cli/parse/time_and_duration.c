/* The time parser. strptime(3) will not do: it accepts February 30 and fields of any width. */
#include "cli/parse/time_and_duration.h"

#include "base/base.h"

#include <ctype.h>
#include <strings.h>
#include <time.h>

#define SECOND_US INT64_C(1000000)

static const char digits[] = "0123456789", blanks[] = " \t\r\n";
static const char too_large[] = "the number is too large";
static const char bad_form[] = "use a time such as 2026-12-24T13:05:00Z or \"2026-12-24 "
                               "14:05+01:00\", or an age such as 90s, 5m, 2h or 3d";

/* ---- scanning: each function advances *at only past what it accepts ---- */

static bool take_one_of(const char **at, const char *characters)
{
    bool found = **at != '\0' && strchr(characters, **at) != NULL;
    *at += found;
    return found;
}

static bool take_word(const char **at, const char *word)
{
    bool found = strncasecmp(*at, word, strlen(word)) == 0;
    *at += found ? strlen(word) : 0;
    return found;
}

static bool take_digits(const char **at, size_t count, int *ret)
{
    if (strspn(*at, digits) < count)
        return false;
    for (*ret = 0; count > 0; count--)
        *ret = *ret * 10 + (*(*at)++ - '0');
    return true;
}

/* Parses a two-digit number that follows one of `separators`, or comes directly if that is empty.
 * Returns false, without advancing *at, if there is none. */
static bool take_field(const char **at, const char *separators, int *ret)
{
    const char *next = *at;
    if ((separators[0] != '\0' && !take_one_of(&next, separators)) || !take_digits(&next, 2, ret))
        return false;
    *at = next;
    return true;
}

/* Parses a decimal number, which saturates at INT64_MAX. Returns false if there is no digit. */
static bool take_number(const char **at, int64_t *ret)
{
    const char *start = *at;
    for (*ret = 0; isdigit((unsigned char)**at); ++*at)
        *ret = *ret > (INT64_MAX - 9) / 10 ? INT64_MAX : *ret * 10 + (**at - '0');
    return *at != start;
}

/* Parses an optional decimal fraction of a second, such as ".25", and returns it in microseconds,
 * rounded down. */
static int64_t take_fraction(const char **at)
{
    int64_t us = 0;
    if ((**at != '.' && **at != ',') || !isdigit((unsigned char)(*at)[1]))
        return 0;
    ++*at;
    for (int64_t weight = SECOND_US / 10; isdigit((unsigned char)**at); weight /= 10)
        us += weight * (*(*at)++ - '0');
    return us;
}

static const char *skip_blanks(const char *text)
{
    return text + strspn(text, blanks);
}

/* ---- durations ---- */

const char *duration_parse(const char *text, uint64_t *ret_us)
{
    static const char units[] = "smhdw";
    static const int64_t seconds[] = {1, 60, 3600, 86400, 7 * 86400};
    const char *at = skip_blanks(text);
    int64_t count;
    take_one_of(&at, "+");
    const char *unit = take_number(&at, &count) && *at != '\0' ? strchr(units, *at) : NULL;
    if (unit == NULL || *skip_blanks(at + 1) != '\0')
        return "use a whole number with s, m, h, d or w, such as 90s, 5m, 2h or 3d";
    if (count > INT64_MAX / SECOND_US / seconds[unit - units])
        return too_large;
    *ret_us = (uint64_t)(count * seconds[unit - units] * SECOND_US);
    return NULL;
}

/* ---- dates and times ---- */

static const char *take_date(const char **at, int64_t *ret_s)
{
    int year, month, day;
    if (!take_digits(at, 4, &year))
        return bad_form;
    const char *separator = **at == '-' ? "-" : "";
    if (!take_field(at, separator, &month) || !take_field(at, separator, &day))
        return bad_form;
    struct tm date = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};
    *ret_s = timegm(&date); /* carries a day that is out of range into another month */
    if (date.tm_mon != month - 1 || date.tm_mday != day)
        return "there is no such day; the order is year, month, day";
    return NULL;
}

static const char *take_time_of_day(const char **at, int64_t *ret_us)
{
    int hour, minute = 0, second = 0;
    int64_t fraction_us = 0;
    if (!take_digits(at, 2, &hour))
        return bad_form;
    const char *separators = isdigit((unsigned char)**at) ? "" : ":.";
    if (take_field(at, separators, &minute) && take_field(at, separators, &second))
        fraction_us = take_fraction(at);
    bool end_of_day = hour == 24 && minute == 0 && second == 0 && fraction_us == 0;
    if ((hour > 23 && !end_of_day) || minute > 59 || second > 60)
        return "there is no such time of day";
    if (second == 60) { /* a leap second, which the clocks of nodes do not show */
        second = 59;
        fraction_us = SECOND_US - 1;
    }
    *ret_us = (hour * 3600 + minute * 60 + second) * SECOND_US + fraction_us;
    return NULL;
}

/* Parses the rest of the text as a time zone into its offset from UTC; none means UTC. Returns NULL
 * or an error message. */
static const char *read_zone(const char *at, int64_t *ret_offset_s)
{
    int hours = 0, minutes = 0;
    at = skip_blanks(at);
    /* "GMT+1" is east of Greenwich for people and west of it for POSIX, so it is refused. */
    bool is_utc = take_word(&at, "Z") || take_word(&at, "UTC") || take_word(&at, "GMT");
    bool west = *at == '-';
    if (!is_utc && take_one_of(&at, "+-")) {
        if (!take_digits(&at, 2, &hours))
            return "write the zone as Z or as an offset with two-digit hours, such as +01:00";
        take_field(&at, *at == ':' ? ":" : "", &minutes);
    }
    at = skip_blanks(at);
    if (hours > 23 || minutes > 59 || isalpha((unsigned char)*at) || (is_utc && *at != '\0'))
        return "use the 24-hour clock, and write the zone as Z or as an offset such as +01:00";
    *ret_offset_s = (west ? -1 : 1) * (hours * 3600 + minutes * 60);
    return *at == '\0' ? NULL : bad_form;
}

static bool is_snapshot_spelling(const char *text)
{
    static const char *const shapes[] = {"0000-00-00T00.00", "0000-00-00T00:00",
                                         "0000-00-00T00.00.00", "0000-00-00T00.00.00.000000"};
    size_t size = strcspn(text, blanks);
    for (size_t i = 0; i < ARRAY_COUNT(shapes) && *skip_blanks(text + size) == '\0'; i++) {
        size_t same = 0;
        while (same < size &&
               shapes[i][same] == (isdigit((unsigned char)text[same]) ? '0' : text[same]))
            same++;
        if (same == size && shapes[i][same] == '\0')
            return true;
    }
    return false;
}

static const char *read_calendar_time(const char *at, int64_t *ret_us)
{
    int64_t day_s = 0, time_us = 0, offset_s = 0;
    const char *why = take_date(&at, &day_s);
    if (why != NULL)
        return why;
    const char *time = skip_blanks(at);
    if (take_one_of(&at, "Tt")) {
        why = take_time_of_day(&at, &time_us);
    } else if (time != at && isdigit((unsigned char)*time)) {
        at = time;
        why = take_time_of_day(&at, &time_us);
    } else if (*at == '-') { /* 2026-12-24-13:05 is a time of day, not a zone */
        why = bad_form;
    }
    if (why == NULL)
        why = read_zone(at, &offset_s);
    *ret_us = (day_s - offset_s) * SECOND_US + time_us;
    return why;
}

static const char *read_epoch_time(const char *at, int64_t *ret_us)
{
    int64_t seconds;
    if (!take_number(&at, &seconds))
        return bad_form;
    if (seconds >= INT64_MAX / SECOND_US)
        return too_large;
    *ret_us = seconds * SECOND_US + take_fraction(&at);
    return *skip_blanks(at) == '\0' ? NULL : bad_form;
}

const char *when_parse(const char *text, struct when *ret)
{
    uint64_t age_us = 0;
    int64_t us = 0;
    text = skip_blanks(text);
    const char *why = duration_parse(text, &age_us);
    if (why == NULL)
        *ret = (struct when){WHEN_AGE, (int64_t)age_us};
    if (why == NULL || why == too_large)
        return why;
    why = text[0] == '@' ? read_epoch_time(text + 1, &us) : read_calendar_time(text, &us);
    if (why == NULL)
        *ret = (struct when){is_snapshot_spelling(text) ? WHEN_EXACT : WHEN_AT_OR_BEFORE, us};
    return why;
}
