// Preloaded into a node. Delays its writes and its reads of data files by the milliseconds in the
// first and second byte of the file SLOW_DISK_FILE.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static volatile unsigned char *delays;

__attribute__((constructor)) static void start(void) {
  delays = mmap(0, 2, PROT_READ, MAP_SHARED, open(getenv("SLOW_DISK_FILE"), O_RDONLY), 0);
}

static void delay(int descriptor, int ms) {
  struct stat file;
  if (ms > 0 && fstat(descriptor, &file) == 0 && file.st_size > 0) usleep(1000 * ms);
}

ssize_t pwrite64(int descriptor, const void *bytes, size_t length, off64_t at) {
  delay(descriptor, delays[0]);
  return syscall(SYS_pwrite64, descriptor, bytes, length, at);
}

ssize_t pread64(int descriptor, void *bytes, size_t length, off64_t at) {
  delay(descriptor, delays[1]);
  return syscall(SYS_pread64, descriptor, bytes, length, at);
}
