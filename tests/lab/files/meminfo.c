/* meminfo FILE CGROUP
 *
 * Mount a /proc/meminfo over FILE with FUSE. It describes the directory CGROUP of cgroup v1's memory controller.
 */
#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fuse3/fuse.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define TEXT_SIZE 8192

static const char *cgroup;

static int load(const char *name, char *text) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", cgroup, name);
    int file = open(path, O_RDONLY);
    if (file < 0) return 0;
    ssize_t length = read(file, text, TEXT_SIZE - 1);
    close(file);
    text[MAX(length, 0)] = '\0';
    return length > 0;
}

/* A counter of memory.stat, with those of all subgroups. */
static long kib(const char *stat, const char *counter) {
    char key[64];
    int length = snprintf(key, sizeof key, "total_%s ", counter);
    const char *found = strstr(stat, key);
    return found ? atol(found + length) / 1024 : 0;
}

static int describe(char *text) {
    char limit[TEXT_SIZE], usage[TEXT_SIZE], stat[TEXT_SIZE];
    if (!load("memory.limit_in_bytes", limit) || !load("memory.stat", stat) || !load("memory.usage_in_bytes", usage)) return 0;
    long total = atol(limit) / 1024, unused = MAX(total - atol(usage) / 1024, 0);
    long active = kib(stat, "active_file"), inactive = kib(stat, "inactive_file");
    struct { const char *name; long value; } lines[] = {
        {"MemTotal:", total},
        {"MemFree:", unused},
        {"MemAvailable:", MIN(unused + active + inactive, total)},
        {"Buffers:", 0},
        {"Cached:", kib(stat, "cache")},
        {"Active(anon):", kib(stat, "active_anon")},
        {"Inactive(anon):", kib(stat, "inactive_anon")},
        {"Active(file):", active},
        {"Inactive(file):", inactive},
        {"SwapTotal:", 0},
        {"SwapFree:", 0},
        {"Dirty:", kib(stat, "dirty")},
        {"Writeback:", kib(stat, "writeback")},
        {"AnonPages:", kib(stat, "rss")},
        {"Mapped:", kib(stat, "mapped_file")},
        {"Shmem:", kib(stat, "shmem")},
    };
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        text += sprintf(text, "%-16s%8ld kB\n", lines[i].name, lines[i].value);
    }
    return 1;
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *info) {
    *status = (struct stat){.st_mode = S_IFREG | 0444, .st_nlink = 1};
    return 0;
}

/* Each reader has its own text, because a shell reads it byte by byte. */
static int on_open(const char *path, struct fuse_file_info *info) {
    info->direct_io = 1;
    info->fh = (uintptr_t)calloc(TEXT_SIZE, 1);
    return info->fh ? 0 : -ENOMEM;
}

static int on_read(const char *path, char *buffer, size_t bytes, off_t offset, struct fuse_file_info *info) {
    char *text = (char *)info->fh;
    if (offset == 0 && !describe(text)) return -EIO;
    if (offset >= strlen(text)) return 0;
    bytes = MIN(bytes, strlen(text + offset));
    memcpy(buffer, text + offset, bytes);
    return bytes;
}

static int on_release(const char *path, struct fuse_file_info *info) {
    free((char *)info->fh);
    return 0;
}

int main(int argc, char **argv) {
    if (argc != 3) {
        fputs("usage: meminfo FILE CGROUP\n", stderr);
        return 2;
    }
    cgroup = argv[2];
    struct fuse_operations handlers = {.getattr = on_getattr, .open = on_open, .read = on_read, .release = on_release};
    char *foreground_single_thread[] = {argv[0], "-f", "-s", "-oallow_other", argv[1]};
    return fuse_main(5, foreground_single_thread, &handlers, NULL);
}
