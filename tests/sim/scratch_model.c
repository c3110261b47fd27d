/* scratch_model: see scratch_model.h. */
#include "sim/scratch_model.h"

#include "core/state/scratch_file_job.h"

#include <stdlib.h>
#include <sys/mman.h>

/* The bytes are mapped, so that a test of the heap does not count them. */
enum { FILE_SIZE_MAX = 256 << 20 };

struct model_file {
    struct lasting_file lasting;
    struct scratch_model *model;
    uint64_t id;
    struct buf checkpoint;
    uint8_t *bytes;
    size_t size;
};

static int file_read(struct scratch_file *base, uint64_t offset, void *data, size_t size)
{
    struct model_file *file = container_of(base, struct model_file, lasting.file);
    assert(offset + size <= file->size);
    if (++file->model->transfers == file->model->failing_transfer)
        return -ENOSPC;
    memcpy(data, file->bytes + offset, size);
    return 0;
}

static int file_write(struct scratch_file *base, uint64_t offset, const void *data, size_t size)
{
    struct model_file *file = container_of(base, struct model_file, lasting.file);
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

static int file_save(struct lasting_file *base, struct slice checkpoint)
{
    struct model_file *file = container_of(base, struct model_file, lasting);
    if (file->model->fails_saves)
        return -ENOSPC;
    file->checkpoint.size = 0;
    buf_append(&file->checkpoint, checkpoint.data, checkpoint.size);
    return 0;
}

static int file_load(struct lasting_file *base, struct buf *out)
{
    struct slice checkpoint =
        buf_slice(&container_of(base, struct model_file, lasting)->checkpoint);
    buf_append(out, checkpoint.data, checkpoint.size);
    return checkpoint.size > 0 ? 0 : -ENOENT;
}

static void file_discard(struct lasting_file *base)
{
    struct model_file *file = container_of(base, struct model_file, lasting);
    if (file->bytes != NULL)
        munmap(file->bytes, FILE_SIZE_MAX);
    file->model->size -= file->size;
    file->bytes = NULL;
    file->size = 0;
    buf_free(&file->checkpoint);
}

static void file_free(struct model_file *file)
{
    file_discard(&file->lasting);
    free(file);
}

bool scratch_model_act(struct scratch_model *model, const struct action *action)
{
    struct slice id = slice_of(&action->conn, sizeof action->conn);
    struct model_file *file = map_get(&model->files, id);
    if (action->scratch_job == NULL) {
        assert(file != NULL);
        if (file->id < LASTING_FILE_FIRST)
            file_free(map_remove(&model->files, id));
        return false;
    }
    if (file == NULL) {
        file = base_alloc(sizeof *file);
        *file = (struct model_file){
            .lasting = {{file_read, file_write, "/data"}, file_save, file_load, file_discard},
            .model = model,
            .id = action->conn};
        map_put(&model->files, id, file);
    }
    action->scratch_job->run(action->scratch_job, &file->lasting.file);
    return true;
}

void scratch_model_free(struct scratch_model *model)
{
    struct map kept = {0};
    MAP_VALUES (struct model_file, file, &model->files) {
        if (model->keeps_lasting_files && file->id >= LASTING_FILE_FIRST)
            map_put(&kept, slice_of(&file->id, sizeof file->id), file);
        else
            file_free(file);
    }
    map_free(&model->files);
    model->files = kept;
}

struct buf *scratch_model_checkpoint(struct scratch_model *model, unsigned number)
{
    uint64_t id = LASTING_FILE_FIRST + number;
    struct model_file *file = map_get(&model->files, slice_of(&id, sizeof id));
    return file != NULL && file->checkpoint.size > 0 ? &file->checkpoint : NULL;
}
