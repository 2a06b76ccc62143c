/* The file has, little-endian:
 *
 *     u64 checksum of the position, seeded with the version | varint length | position
 *
 * It is overwritten in place, so other bytes may follow. It is never synced: a lost write only
 * repeats a part of the pass. */
#include "node/upkeep/upkeep_bookmark.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"
#include "common/sys/cb_file.h"
#include "node/datadir/datadir.h"
#include "node/store/store_scrub.h"

#define NAME "state/scrub"
#define VERSION 1
#define FILE_MAX 1024

static uint64_t checksum_of(struct cb_span position)
{
    return cb_hash_seeded(position.ptr, position.len, VERSION);
}

void upkeep_bookmark_load(const char *data_dir, struct store_scrub *c)
{
    char path[PATH_MAX];
    struct cb_buf file = CB_BUF_NULL;
    struct cb_reader in;
    datadir_path(data_dir, NAME, path);
    (void)!cb_file_read(path, FILE_MAX, &file); /* else it stays empty */
    cb_reader_init(&in, cb_buf_span(&file));
    uint64_t checksum = cb_get_u64(&in);
    struct cb_span position = cb_get_bytes(&in, FILE_MAX);
    if (!in.failed && checksum == checksum_of(position)) {
        store_scrub_resume(c, position);
    }
    cb_buf_fini(&file);
}

void upkeep_bookmark_save(const char *data_dir, const struct store_scrub *c)
{
    char path[PATH_MAX];
    struct cb_buf position = CB_BUF_NULL;
    struct cb_buf file = CB_BUF_NULL;
    datadir_path(data_dir, NAME, path);
    store_scrub_save(c, &position);
    cb_put_u64(&file, checksum_of(cb_buf_span(&position)));
    cb_put_bytes(&file, cb_buf_span(&position));
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)!write(fd, cb_buf_span(&file).ptr, cb_buf_len(&file));
        (void)close(fd);
    }
    cb_buf_fini(&file);
    cb_buf_fini(&position);
}
