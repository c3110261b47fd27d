/* A bucket's settings are extended attributes of its directory. They therefore follow a rename,
 * and are part of snapshots and backups. A mount can store anything in them, so each is checked
 * whenever it is used. */
#ifndef TOYSTORE_FS_S3_BUCKET_SETTINGS_H
#define TOYSTORE_FS_S3_BUCKET_SETTINGS_H

#include "s3/bucket/setting_names.h"
#include "s3/request.h"

/* Returns the bucket's setting `name` from the request's bucket_xattrs, or an empty slice if it is
 * not set. */
struct slice s3_setting(const struct s3_request *request, const char *name);
/* Stores a setting, or removes it if `value` is empty, and ends the request with `status`. */
void s3_setting_store(struct s3_request *request, const char *name, struct slice value,
                      unsigned status);

/* Writes the XML element <Owner>, with S3_OWNER as its ID and display name. */
void s3_write_owner(struct s3_xml *xml);
/* Ends the request with the error of a vfs call on the bucket's own directory: NoSuchBucket if that
 * is missing, and otherwise as s3_fail_vfs() does. */
void s3_fail_bucket(struct s3_request *request, const struct vfs_result *result);

#endif
