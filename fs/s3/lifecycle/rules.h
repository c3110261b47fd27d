/* rules: a bucket's lifecycle rules, and when they expire an object, version or upload. Pure.
 *
 * An element that is not understood is refused, never ignored: a filter that was dropped would
 * widen a rule. All times are in seconds since the epoch. */
#ifndef TOYSTORE_FS_S3_LIFECYCLE_RULES_H
#define TOYSTORE_FS_S3_LIFECYCLE_RULES_H

#include "base/arena.h"
#include "s3/errors.h"
#include "s3/xml.h"

#include <sys/stat.h>

enum { LIFECYCLE_RULES_MAX = 1000, LIFECYCLE_DAY_S = 86400 };
#define LIFECYCLE_NEVER       INT64_MAX
#define LIFECYCLE_SHOWN_MAX_S INT64_C(253402214400) /* the last day of the year 9999 */

struct lifecycle_rule {
    const char *id; /* NULL: none was given */
    bool enabled;

    const char *prefix;
    struct slice tags;              /* in their stored form (object/tags.h); all must match */
    uint64_t size_least, size_most; /* inclusive */

    uint32_t days;            /* of a current object; 0: see `date_s` */
    int64_t date_s;           /* or LIFECYCLE_NEVER */
    bool drops_lone_markers;  /* ExpiredObjectDeleteMarker */
    uint32_t noncurrent_days; /* both 0: noncurrent versions stay */
    uint32_t noncurrent_kept;
    uint32_t upload_days; /* 0: unfinished uploads stay */
};

struct lifecycle {
    struct lifecycle_rule *rules;
    size_t count;
    struct s3_element *document; /* the rules borrow their texts from it */
    struct arena arena;
};

/* Parses and checks a LifecycleConfiguration. An error leaves no rules, and comes with a sentence
 * in *ret_why that lasts as long as *ret. The caller frees *ret whatever the result. */
enum s3_error lifecycle_parse(struct slice text, struct lifecycle *ret, const char **ret_why);
void lifecycle_free(struct lifecycle *lifecycle);
/* Starts `xml` as a LifecycleConfiguration with the rules as the client sent them. A rule without
 * an ID gets one. With `paused`, every rule is shown as disabled. */
void lifecycle_write(const struct lifecycle *lifecycle, bool paused, struct s3_xml *xml);

enum lifecycle_kind {
    LIFECYCLE_CURRENT,
    LIFECYCLE_NONCURRENT,  /* a version or a delete marker */
    LIFECYCLE_LONE_MARKER, /* a delete marker that is its key's only version */
    LIFECYCLE_UPLOAD
};

struct lifecycle_subject {
    enum lifecycle_kind kind;
    const char *key;
    uint64_t size;
    const struct slice *tags; /* as stored. NULL: not read yet, and assumed to match */
    int64_t since_s;          /* when it was written or begun; if noncurrent, when it became so */
    size_t newer_noncurrent;  /* of a noncurrent version: how many others are newer */
};

/* Returns the time from which a file's age counts. A program can set any mtime, so that alone would
 * make a file expire as soon as `cp -p` has copied it. */
int64_t lifecycle_written_s(const struct stat *attr);

struct lifecycle_expiry {
    int64_t at_s;                      /* or LIFECYCLE_NEVER */
    const struct lifecycle_rule *rule; /* or NULL */
};

/* Returns the earliest expiry by any enabled rule. As in Amazon S3, a number of days ends at the
 * following midnight UTC. A day has `day_s` seconds. */
struct lifecycle_expiry lifecycle_judge(const struct lifecycle *lifecycle,
                                        const struct lifecycle_subject *subject, int64_t day_s);
/* Returns true if an enabled rule has an action for this kind, and may cover a key that starts with
 * `directory`. */
bool lifecycle_reaches(const struct lifecycle *lifecycle, enum lifecycle_kind kind,
                       const char *directory);

#endif
