/* slow-disk FILE IMAGE MIB_PER_SECOND IOPS
 *
 * Mount IMAGE over FILE with FUSE. Requests are served in order, and no faster than either limit allows.
 */
#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fuse3/fuse.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000LL
/* How much idle time a disk can save up. Without any, each late wake-up would lower its speed. */
#define CREDIT (SECOND / 10)

static int image;
static int64_t bandwidth, iops;

static void throttle(int64_t bytes) {
    static int64_t due;
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    int64_t now = time.tv_sec * SECOND + time.tv_nsec;
    due = MAX(due, now - CREDIT) + MAX(bytes * SECOND / bandwidth, SECOND / iops);
    if (due > now) {
        time = (struct timespec){due / SECOND, due % SECOND};
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL);
    }
}

static int reply(ssize_t result) {
    return result < 0 ? -errno : result;
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *info) {
    return reply(fstat(image, status));
}

static int on_read(const char *path, char *buffer, size_t bytes, off_t offset, struct fuse_file_info *info) {
    throttle(bytes);
    return reply(pread(image, buffer, bytes, offset));
}

static int on_write(const char *path, const char *buffer, size_t bytes, off_t offset, struct fuse_file_info *info) {
    throttle(bytes);
    return reply(pwrite(image, buffer, bytes, offset));
}

int main(int argc, char **argv) {
    if (argc != 5 || (bandwidth = atoll(argv[3]) << 20) <= 0 || (iops = atoll(argv[4])) <= 0) {
        fputs("usage: slow-disk FILE IMAGE MIB_PER_SECOND IOPS\n", stderr);
        return 2;
    }
    image = open(argv[2], O_RDWR);
    if (image < 0) {
        perror(argv[2]);
        return 1;
    }
    struct fuse_operations handlers = {.getattr = on_getattr, .read = on_read, .write = on_write};
    char *foreground_single_thread[] = {argv[0], "-f", "-s", argv[1]};
    return fuse_main(4, foreground_single_thread, &handlers, NULL);
}
