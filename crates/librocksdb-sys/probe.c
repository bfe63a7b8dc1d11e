// Succeeds if the installed RocksDB can open a database that is compressed with LZ4 and Zstandard.
#include <rocksdb/c.h>

int main(void) {
  int levels[] = {rocksdb_lz4_compression, rocksdb_zstd_compression};
  char *error = NULL;
  rocksdb_options_t *options = rocksdb_options_create();
  rocksdb_options_set_create_if_missing(options, 1);
  rocksdb_options_set_compression_per_level(options, levels, 2);
  rocksdb_t *database = rocksdb_open(options, "probe.db", &error);
  if (error) return 1;
  rocksdb_close(database);
  return 0;
}
