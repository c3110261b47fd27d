/* Detects S3 buckets that allow anonymous reads, and warns about them; see public_access.h. */
#include "buckets/public_access.h"

#include "client/files/blocking_store_io.h"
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

/* Returns true for a public-read ACL or any valid policy: all supported policies are public. */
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

void bucket_announce_if_public(struct store_client *client, const char *path)
{
    struct store_io io;
    struct reply reply = {0};
    if (bucket_name_at("", path) == NULL || *remote_error(client->remote) != '\0')
        return;
    store_io_open(&io, client->remote);
    vfs_inspect(io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    int error = store_io_wait(&io, &reply);
    if (error == 0 && S_ISDIR(reply.attr.st_mode) &&
        bucket_is_public(path, reply.xattrs, reply.count))
        bucket_announce_public(path);
    else if (error < 0 && error != -ENOENT)
        client_say("%s: cannot check whether this is a public S3 bucket: %s", quote_name(path),
                   reply.why);
    reply_clear(&reply);
    store_io_close(&io);
}
