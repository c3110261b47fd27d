/* The step of the reaper that aborts unfinished multipart uploads; see expiry_pass.h. The scan
 * removes an upload only in the version that was judged. */
#include "s3/lifecycle/expiry_pass.h"

#include "s3/object/multipart_upload.h"

#include <inttypes.h>
#include <stdio.h>

static enum s3_scan_action upload_judge(void *arg, const char *id, const struct vfs_result *upload)
{
    struct reaper *reaper = arg;
    const struct slice *key = s3_upload_key_of(upload);
    if (key == NULL)
        return S3_SCAN_KEEP;
    reaper_set_key(reaper, "", *key);
    struct lifecycle_subject subject = {
        .kind = LIFECYCLE_UPLOAD, .key = reaper->key, .since_s = s3_upload_initiated(id)};
    return reaper_is_due(reaper, subject) ? S3_SCAN_REMOVE : S3_SCAN_KEEP;
}

static void uploads_on_scanned(void *arg, const struct vfs_result *result)
{
    struct reaper *reaper = arg;
    reaper->uploads = NULL;
    reaper_continue(reaper, result, reaper_next_step);
}

static void uploads_scan(struct reaper *reaper)
{
    snprintf(reaper->upload_prefix, sizeof reaper->upload_prefix, "%016" PRIx64,
             reaper->inode_number);
    reaper->uploads = s3_scan_bucket_uploads(reaper->vfs, reaper->bucket, reaper->upload_prefix,
                                             upload_judge, uploads_on_scanned, reaper);
    s3_scan_count_removed(reaper->uploads, &reaper->totals[TOTAL_UPLOADS]);
}

void reaper_uploads(struct reaper *reaper)
{
    if (lifecycle_reaches(&reaper->rules, LIFECYCLE_UPLOAD, ""))
        reaper_confirm(reaper, uploads_scan);
    else
        reaper_next_step(reaper);
}
