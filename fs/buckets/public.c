/* Public buckets; see public.h. */
#include "buckets/public.h"

#include "client/client.h"
#include "tree/paths.h"
#include "fs/core/store/bucket_name.h"
#include "s3/bucket/policy.h"
#include "s3/bucket/setting_names.h"

const char *bucket_name_at(const char *top, const char *path)
{
    const char *name = *top == '\0' ? path : *path == '\0' ? top : "";
    return bucket_key_is_served(slice_str(name)) ? name : NULL;
}

bool bucket_xattr_grants_access(const char *name)
{
    return strcmp(name, S3_SETTING_ACL) == 0 || strcmp(name, S3_SETTING_POLICY) == 0;
}

/* Every policy that the endpoint honours grants something to everybody. */
bool bucket_is_public(const char *name, const struct vfs_xattr *xattrs, size_t count)
{
    const char *why;
    for (size_t i = 0; i < count; i++)
        if ((strcmp(xattrs[i].name, S3_SETTING_ACL) == 0 &&
             slice_equal(xattrs[i].value, slice_str(S3_PUBLIC_READ))) ||
            (strcmp(xattrs[i].name, S3_SETTING_POLICY) == 0 &&
             s3_policy_check(xattrs[i].value, name, &why) == S3_OK))
            return true;
    return false;
}

void bucket_announce_public(const char *name)
{
    report_path(name,
                "this S3 bucket is public: its ACL or policy lets anybody read objects without "
                "a key, on every node that serves S3");
}
