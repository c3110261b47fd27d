/* The extended attributes of a bucket's directory that hold its settings (settings.h). */
#ifndef TOYSTORE_FS_S3_BUCKET_SETTING_NAMES_H
#define TOYSTORE_FS_S3_BUCKET_SETTING_NAMES_H

#define S3_SETTING_ACL    "user.s3.acl" /* has the value S3_PUBLIC_READ; absent if private */
#define S3_SETTING_POLICY "user.s3.policy"
#define S3_SETTING_CORS   "user.s3.cors"
#define S3_SETTING_TAGS   "user.s3.tags"
#define S3_PUBLIC_READ    "public-read"

#endif
