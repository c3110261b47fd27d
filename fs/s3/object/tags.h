/* Tags of objects and buckets. They are stored like the x-amz-tagging header: percent-encoded
 * KEY=VALUE pairs, joined with "&" and sorted by key. */
#ifndef TOYSTORE_FS_S3_OBJECT_TAGS_H
#define TOYSTORE_FS_S3_OBJECT_TAGS_H

#include "s3/errors.h"
#include "s3/xml.h"

enum { S3_OBJECT_TAGS_MAX = 10, S3_TAGS_MAX = 50 };

/* These parse and validate the tags of a Tagging document or an x-amz-tagging header. They append
 * the stored form to `ret_stored`, or set `*ret_why` and return an error. */
enum s3_error s3_tags_from_xml(const struct s3_element *tagging, size_t count_max,
                               struct buf *ret_stored, const char **ret_why);
enum s3_error s3_tags_from_header(struct slice header, struct buf *ret_stored,
                                  const char **ret_why);

/* Writes stored tags as the XML element <TagSet>. A mount can store any bytes, so an invalid set of
 * tags counts as empty. */
void s3_tags_to_xml(struct slice stored, struct s3_xml *xml);
/* Returns the number of stored tags; 0 if they are invalid. */
size_t s3_tags_count(struct slice stored);
/* Returns true if `stored` has every tag of `wanted`, which is in the same form. */
bool s3_tags_include(struct slice stored, struct slice wanted);

#endif
