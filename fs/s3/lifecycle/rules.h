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
    const char *id; /* the rule's ID; NULL: none was given */
    bool enabled;

    const char *prefix;
    struct slice tags; /* tags that an object must all have, in their stored form (object/tags.h) */
    /* Inclusive range of object sizes, in bytes, to which the rule applies. */
    uint64_t size_least, size_most;

    uint32_t days;  /* age in days at which a current object expires; 0: only `date_s` applies */
    int64_t date_s; /* date at which current objects expire, in Unix seconds; or LIFECYCLE_NEVER */
    /* True to delete a delete marker that is its key's only version (ExpiredObjectDeleteMarker). */
    bool drops_lone_markers;
    /* Days after which a noncurrent version expires; if this and `noncurrent_kept` are 0, none
     * does. */
    uint32_t noncurrent_days;
    uint32_t noncurrent_kept;
    uint32_t upload_days; /* days after which an unfinished multipart upload is aborted; 0: never */
};

struct lifecycle {
    struct lifecycle_rule *rules;
    size_t count;
    struct s3_element *document; /* the parsed XML, from which the rules borrow their texts */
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
    LIFECYCLE_NONCURRENT,  /* a noncurrent version or delete marker */
    LIFECYCLE_LONE_MARKER, /* a delete marker that is its key's only version */
    LIFECYCLE_UPLOAD
};

struct lifecycle_subject {
    enum lifecycle_kind kind;
    const char *key;
    uint64_t size;
    /* The object's stored tags; NULL: not read yet, and assumed to match. */
    const struct slice *tags;
    /* When the object was written, the upload began, or the version became noncurrent. */
    int64_t since_s;
    size_t newer_noncurrent; /* for a noncurrent version, the number of newer noncurrent versions */
};

/* Returns the time from which a file's age counts: the later of its mtime and ctime. A program can
 * set any mtime, so that alone would make a file expire as soon as `cp -p` has copied it. */
int64_t lifecycle_written_s(const struct stat *attr);

struct lifecycle_expiry {
    int64_t at_s;                      /* time of the expiry, in Unix seconds; or LIFECYCLE_NEVER */
    const struct lifecycle_rule *rule; /* the rule that causes the expiry; NULL: none */
};

/* Returns when `subject`, an object, version or upload, first expires under any enabled rule. As in
 * Amazon S3, a number of days ends at the following midnight UTC. A day has `day_s` seconds. */
struct lifecycle_expiry lifecycle_judge(const struct lifecycle *lifecycle,
                                        const struct lifecycle_subject *subject, int64_t day_s);
/* Returns true if an enabled rule expires items of `kind`, such as noncurrent versions, and may
 * cover a key that starts with `directory`. */
bool lifecycle_reaches(const struct lifecycle *lifecycle, enum lifecycle_kind kind,
                       const char *directory);

#endif
