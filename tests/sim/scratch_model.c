/* scratch_model: see scratch_model.h. */
#include "sim/scratch_model.h"

#include "core/state/scratch_job.h"

#include <stdlib.h>
#include <sys/mman.h>

/* The bytes are mapped, so that a test of the heap does not count them. */
enum { FILE_SIZE_MAX = 256 << 20 };

struct model_file {
    struct scratch_file file;
    struct scratch_model *model;
    uint8_t *bytes;
    size_t size;
};

static int file_read(struct scratch_file *base, uint64_t offset, void *data, size_t size)
{
    struct model_file *file = container_of(base, struct model_file, file);
    assert(offset + size <= file->size);
    if (++file->model->transfers == file->model->failing_transfer)
        return -ENOSPC;
    memcpy(data, file->bytes + offset, size);
    return 0;
}

static int file_write(struct scratch_file *base, uint64_t offset, const void *data, size_t size)
{
    struct model_file *file = container_of(base, struct model_file, file);
    if (++file->model->transfers == file->model->failing_transfer || offset + size > FILE_SIZE_MAX)
        return -ENOSPC;
    if (file->bytes == NULL)
        file->bytes = mmap(NULL, FILE_SIZE_MAX, PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    assert(file->bytes != MAP_FAILED);
    memcpy(file->bytes + offset, data, size);
    size_t added = max_size(offset + size, file->size) - file->size;
    file->size += added;
    file->model->size += added;
    return 0;
}

static void file_free(struct model_file *file)
{
    if (file->bytes != NULL)
        munmap(file->bytes, FILE_SIZE_MAX);
    file->model->size -= file->size;
    free(file);
}

bool scratch_model_act(struct scratch_model *model, const struct action *action)
{
    struct slice id = slice_of(&action->conn, sizeof action->conn);
    struct model_file *file = map_get(&model->files, id);
    if (action->scratch_job == NULL) {
        assert(file != NULL);
        file_free(map_remove(&model->files, id));
        return false;
    }
    if (file == NULL) {
        file = base_alloc(sizeof *file);
        *file = (struct model_file){.file = {file_read, file_write, "/data"}, .model = model};
        map_put(&model->files, id, file);
    }
    action->scratch_job->run(action->scratch_job, &file->file);
    return true;
}

void scratch_model_free(struct scratch_model *model)
{
    MAP_EACH(entry, &model->files)
    file_free(entry->value);
    map_free(&model->files);
}
