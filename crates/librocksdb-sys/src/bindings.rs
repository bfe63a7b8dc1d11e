//! Written by crates/librocksdb-sys/generate-bindings.

#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_status_ptr_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_backup_engine_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_backup_engine_info_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_backup_engine_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_create_backup_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_restore_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_memory_allocator_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_lru_cache_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_hyper_clock_cache_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_cache_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_write_buffer_manager_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_sst_file_manager_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compactionfilter_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compactionfiltercontext_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compactionfilterfactory_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_walfilter_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_file_checksum_gen_factory_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_sst_partitioner_factory_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_table_properties_collector_factory_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_comparator_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_dbpath_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_env_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_fifo_compaction_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_filelock_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_filterpolicy_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_flushoptions_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_flushwaloptions_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_iterator_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_logger_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_mergeoperator_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compaction_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compactoptions_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_block_based_table_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_block_cache_trace_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_block_cache_trace_writer_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_cuckoo_table_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_randomfile_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_readoptions_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_seqfile_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_slicetransform_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_snapshot_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_writablefile_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_writebatch_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_writebatch_wi_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_writeoptions_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_universal_compaction_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_livefile_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_livefiles_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_column_family_handle_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_column_family_metadata_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_import_column_family_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_export_import_files_metadata_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_level_metadata_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_sst_file_metadata_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_column_family_metadata_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_envoptions_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_ingestexternalfileoptions_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_trace_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_trace_reader_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_replay_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_replayer_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_size_approximation_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_livefiles_storage_info_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_livefiles_storage_info_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_sstfilewriter_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_ratelimiter_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_perfcontext_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_pinnableslice_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_transactiondb_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_transactiondb_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_transaction_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_optimistictransactiondb_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_optimistictransactiondb_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_optimistictransactiondb_lock_buckets_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_optimistictransaction_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_transaction_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_checkpoint_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_wal_iterator_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_wal_readoptions_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_wal_file_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_wal_files_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_memory_consumers_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_memory_usage_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_statistics_histogram_data_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_wait_for_compact_options_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_slice_t {
    pub data: *const libc::c_char,
    pub size: usize,
}
#[allow(clippy::unnecessary_operation, clippy::identity_op)]
const _: () = {
    ["Size of rocksdb_slice_t"][::std::mem::size_of::<rocksdb_slice_t>() - 16usize];
    ["Alignment of rocksdb_slice_t"][::std::mem::align_of::<rocksdb_slice_t>() - 8usize];
    ["Offset of field: rocksdb_slice_t::data"][::std::mem::offset_of!(rocksdb_slice_t, data) - 0usize];
    ["Offset of field: rocksdb_slice_t::size"][::std::mem::offset_of!(rocksdb_slice_t, size) - 8usize];
};
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_flushjobinfo_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compactionjobinfo_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_subcompactionjobinfo_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_externalfileingestioninfo_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_table_properties_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compaction_job_stats_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compaction_file_info_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_blob_file_addition_info_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_blob_file_garbage_info_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_eventlistener_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_writestallinfo_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_writestallcondition_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_memtableinfo_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compactionservice_scheduleresponse_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compactionservice_jobinfo_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compactionservice_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_compaction_service_options_override_t {
    _unused: [u8; 0],
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_open_and_compact_options_t {
    _unused: [u8; 0],
}
pub type rocksdb_compaction_service_schedule_cb = ::std::option::Option<
    unsafe extern "C" fn(
        state: *mut libc::c_void,
        info: *const rocksdb_compactionservice_jobinfo_t,
        compaction_service_input: *const libc::c_char,
        input_len: usize,
    ) -> *mut rocksdb_compactionservice_scheduleresponse_t,
>;
pub type rocksdb_compaction_service_wait_cb = ::std::option::Option<
    unsafe extern "C" fn(
        state: *mut libc::c_void,
        scheduled_job_id: *const libc::c_char,
        result: *mut *mut libc::c_char,
        result_len: *mut usize,
    ) -> libc::c_int,
>;
pub type rocksdb_compaction_service_cancel_awaiting_jobs_cb =
    ::std::option::Option<unsafe extern "C" fn(state: *mut libc::c_void)>;
pub type rocksdb_compaction_service_on_installation_cb = ::std::option::Option<
    unsafe extern "C" fn(state: *mut libc::c_void, scheduled_job_id: *const libc::c_char, status: libc::c_int),
>;
pub type rocksdb_create_backup_options_progress_cb =
    ::std::option::Option<unsafe extern "C" fn(state: *mut libc::c_void)>;
pub type rocksdb_create_backup_options_exclude_files_cb = ::std::option::Option<
    unsafe extern "C" fn(
        state: *mut libc::c_void,
        relative_file: *const libc::c_char,
        relative_file_len: usize,
    ) -> libc::c_uchar,
>;
pub type rocksdb_readoptions_table_filter_cb = ::std::option::Option<
    unsafe extern "C" fn(
        state: *mut libc::c_void,
        table_properties: *const rocksdb_table_properties_t,
    ) -> libc::c_uchar,
>;
pub type rocksdb_walfilter_column_family_log_number_map_cb = ::std::option::Option<
    unsafe extern "C" fn(
        state: *mut libc::c_void,
        column_family_ids: *const u32,
        log_numbers: *const u64,
        column_family_log_number_count: usize,
        column_family_names: *const *const libc::c_char,
        column_family_name_lengths: *const usize,
        column_family_name_ids: *const u32,
        column_family_name_count: usize,
    ),
>;
pub type rocksdb_walfilter_log_record_found_cb = ::std::option::Option<
    unsafe extern "C" fn(
        state: *mut libc::c_void,
        log_number: libc::c_ulonglong,
        log_file_name: *const libc::c_char,
        log_file_name_len: usize,
        batch: *const rocksdb_writebatch_t,
        new_batch: *mut rocksdb_writebatch_t,
        batch_changed: *mut libc::c_uchar,
    ) -> libc::c_int,
>;
unsafe extern "C" {
    pub fn rocksdb_open(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_open_with_ttl(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        ttl: libc::c_int,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_open_for_read_only(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        error_if_wal_file_exists: libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_open_as_secondary(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        secondary_path: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_backup_engine_open(
        options: *const rocksdb_options_t,
        path: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_backup_engine_t;
    pub fn rocksdb_backup_engine_open_opts(
        options: *const rocksdb_backup_engine_options_t,
        env: *mut rocksdb_env_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_backup_engine_t;
    pub fn rocksdb_create_backup_options_create() -> *mut rocksdb_create_backup_options_t;
    pub fn rocksdb_create_backup_options_destroy(options: *mut rocksdb_create_backup_options_t);
    pub fn rocksdb_create_backup_options_set_progress_callback(
        options: *mut rocksdb_create_backup_options_t,
        state: *mut libc::c_void,
        callback: rocksdb_create_backup_options_progress_cb,
    );
    pub fn rocksdb_create_backup_options_set_exclude_files_callback(
        options: *mut rocksdb_create_backup_options_t,
        state: *mut libc::c_void,
        callback: rocksdb_create_backup_options_exclude_files_cb,
    );
    pub fn rocksdb_backup_engine_create_new_backup(
        be: *mut rocksdb_backup_engine_t,
        db: *mut rocksdb_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_backup_engine_create_new_backup_flush(
        be: *mut rocksdb_backup_engine_t,
        db: *mut rocksdb_t,
        flush_before_backup: libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_backup_engine_create_new_backup_with_options(
        be: *mut rocksdb_backup_engine_t,
        db: *mut rocksdb_t,
        options: *const rocksdb_create_backup_options_t,
        backup_id: *mut u32,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_backup_engine_create_new_backup_with_metadata(
        be: *mut rocksdb_backup_engine_t,
        db: *mut rocksdb_t,
        options: *const rocksdb_create_backup_options_t,
        app_metadata: *const libc::c_char,
        app_metadata_len: usize,
        backup_id: *mut u32,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_backup_engine_purge_old_backups(
        be: *mut rocksdb_backup_engine_t,
        num_backups_to_keep: u32,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_restore_options_create() -> *mut rocksdb_restore_options_t;
    pub fn rocksdb_restore_options_destroy(opt: *mut rocksdb_restore_options_t);
    pub fn rocksdb_backup_engine_verify_backup(
        be: *mut rocksdb_backup_engine_t,
        backup_id: u32,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_backup_engine_restore_db_from_latest_backup(
        be: *mut rocksdb_backup_engine_t,
        db_dir: *const libc::c_char,
        wal_dir: *const libc::c_char,
        restore_options: *const rocksdb_restore_options_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_backup_engine_restore_db_from_backup(
        be: *mut rocksdb_backup_engine_t,
        db_dir: *const libc::c_char,
        wal_dir: *const libc::c_char,
        restore_options: *const rocksdb_restore_options_t,
        backup_id: u32,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_backup_engine_get_backup_info(
        be: *mut rocksdb_backup_engine_t,
    ) -> *const rocksdb_backup_engine_info_t;
    pub fn rocksdb_backup_engine_info_count(info: *const rocksdb_backup_engine_info_t) -> libc::c_int;
    pub fn rocksdb_backup_engine_info_timestamp(info: *const rocksdb_backup_engine_info_t, index: libc::c_int) -> i64;
    pub fn rocksdb_backup_engine_info_backup_id(info: *const rocksdb_backup_engine_info_t, index: libc::c_int) -> u32;
    pub fn rocksdb_backup_engine_info_size(info: *const rocksdb_backup_engine_info_t, index: libc::c_int) -> u64;
    pub fn rocksdb_backup_engine_info_number_files(
        info: *const rocksdb_backup_engine_info_t,
        index: libc::c_int,
    ) -> u32;
    pub fn rocksdb_backup_engine_info_app_metadata(
        info: *const rocksdb_backup_engine_info_t,
        index: libc::c_int,
        len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_backup_engine_info_destroy(info: *const rocksdb_backup_engine_info_t);
    pub fn rocksdb_backup_engine_stop_backup(be: *mut rocksdb_backup_engine_t);
    pub fn rocksdb_backup_engine_close(be: *mut rocksdb_backup_engine_t);
    pub fn rocksdb_put(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_put_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_delete(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_delete_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_merge(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_merge_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_write(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        batch: *mut rocksdb_writebatch_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_put_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        ts: *const libc::c_char,
        tslen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_put_cf_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        ts: *const libc::c_char,
        tslen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_delete_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        ts: *const libc::c_char,
        tslen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_delete_cf_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        ts: *const libc::c_char,
        tslen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_singledelete(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_singledelete_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_singledelete_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        ts: *const libc::c_char,
        tslen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_singledelete_cf_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        ts: *const libc::c_char,
        tslen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_delete_range_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        end_key: *const libc::c_char,
        end_key_len: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_flush(db: *mut rocksdb_t, options: *const rocksdb_flushoptions_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_flush_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_flushoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_flush_wal(db: *mut rocksdb_t, sync: libc::c_uchar, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_pause_background_work(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_continue_background_work(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_disable_file_deletions(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_enable_file_deletions(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_verify_checksum(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_verify_file_checksums(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_destroy_db(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_repair_db(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_verify_checksum_with_options(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_verify_file_checksums_with_options(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_increase_full_history_ts_low(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        ts_low: *const libc::c_char,
        ts_lowlen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_get_full_history_ts_low(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        ts_lowlen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_backup_engine_options_create(
        backup_dir: *const libc::c_char,
    ) -> *mut rocksdb_backup_engine_options_t;
    pub fn rocksdb_backup_engine_options_set_env(
        options: *mut rocksdb_backup_engine_options_t,
        env: *mut rocksdb_env_t,
    );
    pub fn rocksdb_backup_engine_options_set_backup_rate_limiter(
        options: *mut rocksdb_backup_engine_options_t,
        limiter: *mut rocksdb_ratelimiter_t,
    );
    pub fn rocksdb_backup_engine_options_set_restore_rate_limiter(
        options: *mut rocksdb_backup_engine_options_t,
        limiter: *mut rocksdb_ratelimiter_t,
    );
    pub fn rocksdb_backup_engine_options_destroy(arg1: *mut rocksdb_backup_engine_options_t);
    pub fn rocksdb_checkpoint_object_create(
        db: *mut rocksdb_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_checkpoint_t;
    pub fn rocksdb_checkpoint_create(
        checkpoint: *mut rocksdb_checkpoint_t,
        checkpoint_dir: *const libc::c_char,
        log_size_for_flush: u64,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_checkpoint_export_column_family(
        checkpoint: *mut rocksdb_checkpoint_t,
        column_family: *mut rocksdb_column_family_handle_t,
        export_dir: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_export_import_files_metadata_t;
    pub fn rocksdb_checkpoint_object_destroy(checkpoint: *mut rocksdb_checkpoint_t);
    pub fn rocksdb_open_and_trim_history(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        num_column_families: libc::c_int,
        column_family_names: *const *const libc::c_char,
        column_family_options: *const *const rocksdb_options_t,
        column_family_handles: *mut *mut rocksdb_column_family_handle_t,
        trim_ts: *mut libc::c_char,
        trim_tslen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_open_column_families(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        num_column_families: libc::c_int,
        column_family_names: *const *const libc::c_char,
        column_family_options: *const *const rocksdb_options_t,
        column_family_handles: *mut *mut rocksdb_column_family_handle_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_open_column_families_with_ttl(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        num_column_families: libc::c_int,
        column_family_names: *const *const libc::c_char,
        column_family_options: *const *const rocksdb_options_t,
        column_family_handles: *mut *mut rocksdb_column_family_handle_t,
        ttls: *const libc::c_int,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_open_for_read_only_column_families(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        num_column_families: libc::c_int,
        column_family_names: *const *const libc::c_char,
        column_family_options: *const *const rocksdb_options_t,
        column_family_handles: *mut *mut rocksdb_column_family_handle_t,
        error_if_wal_file_exists: libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_open_as_secondary_column_families(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        secondary_path: *const libc::c_char,
        num_column_families: libc::c_int,
        column_family_names: *const *const libc::c_char,
        column_family_options: *const *const rocksdb_options_t,
        column_family_handles: *mut *mut rocksdb_column_family_handle_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_list_column_families(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        lencf: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut *mut libc::c_char;
    pub fn rocksdb_list_column_families_destroy(list: *mut *mut libc::c_char, len: usize);
    pub fn rocksdb_create_column_family(
        db: *mut rocksdb_t,
        column_family_options: *const rocksdb_options_t,
        column_family_name: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_column_family_handle_t;
    pub fn rocksdb_create_column_families(
        db: *mut rocksdb_t,
        column_family_options: *const rocksdb_options_t,
        num_column_families: libc::c_int,
        column_family_names: *const *const libc::c_char,
        lencfs: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut *mut rocksdb_column_family_handle_t;
    pub fn rocksdb_create_column_families_destroy(list: *mut *mut rocksdb_column_family_handle_t);
    pub fn rocksdb_create_column_family_with_import(
        db: *mut rocksdb_t,
        column_family_options: *mut rocksdb_options_t,
        column_family_name: *const libc::c_char,
        import_options: *mut rocksdb_import_column_family_options_t,
        metadata: *mut rocksdb_export_import_files_metadata_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_column_family_handle_t;
    pub fn rocksdb_create_column_family_with_ttl(
        db: *mut rocksdb_t,
        column_family_options: *const rocksdb_options_t,
        column_family_name: *const libc::c_char,
        ttl: libc::c_int,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_column_family_handle_t;
    pub fn rocksdb_drop_column_family(
        db: *mut rocksdb_t,
        handle: *mut rocksdb_column_family_handle_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_get_default_column_family_handle(db: *mut rocksdb_t) -> *mut rocksdb_column_family_handle_t;
    pub fn rocksdb_column_family_handle_destroy(arg1: *mut rocksdb_column_family_handle_t);
    pub fn rocksdb_column_family_handle_get_id(handle: *mut rocksdb_column_family_handle_t) -> u32;
    pub fn rocksdb_column_family_handle_get_name(
        handle: *mut rocksdb_column_family_handle_t,
        name_len: *mut usize,
    ) -> *mut libc::c_char;
    pub fn rocksdb_close(db: *mut rocksdb_t);
    pub fn rocksdb_get(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        vallen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_get_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        vallen: *mut usize,
        ts: *mut *mut libc::c_char,
        tslen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_get_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        vallen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_get_cf_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        vallen: *mut usize,
        ts: *mut *mut libc::c_char,
        tslen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    #[doc = " Returns a malloc() buffer with the DB identity, assigning the length to\n *id_len. Returns NULL if an error occurred."]
    pub fn rocksdb_get_db_identity(db: *mut rocksdb_t, id_len: *mut usize) -> *mut libc::c_char;
    pub fn rocksdb_multi_get(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_multi_get_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        timestamp_list: *mut *mut libc::c_char,
        timestamp_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_multi_get_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_families: *const *const rocksdb_column_family_handle_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_multi_get_cf_with_ts(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_families: *const *const rocksdb_column_family_handle_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        timestamps_list: *mut *mut libc::c_char,
        timestamps_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_batched_multi_get_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values: *mut *mut rocksdb_pinnableslice_t,
        errs: *mut *mut libc::c_char,
        sorted_input: bool,
    );
    pub fn rocksdb_batched_multi_get_cf_slice(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: usize,
        keys_list: *const rocksdb_slice_t,
        values: *mut *mut rocksdb_pinnableslice_t,
        errs: *mut *mut libc::c_char,
        sorted_input: bool,
    );
    pub fn rocksdb_key_may_exist(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        key_len: usize,
        value: *mut *mut libc::c_char,
        val_len: *mut usize,
        timestamp: *const libc::c_char,
        timestamp_len: usize,
        value_found: *mut libc::c_uchar,
    ) -> libc::c_uchar;
    pub fn rocksdb_key_may_exist_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        key_len: usize,
        value: *mut *mut libc::c_char,
        val_len: *mut usize,
        timestamp: *const libc::c_char,
        timestamp_len: usize,
        value_found: *mut libc::c_uchar,
    ) -> libc::c_uchar;
    pub fn rocksdb_create_iterator(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_get_updates_since(
        db: *mut rocksdb_t,
        seq_number: u64,
        options: *const rocksdb_wal_readoptions_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_wal_iterator_t;
    pub fn rocksdb_get_sorted_wal_files(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char)
    -> *mut rocksdb_wal_files_t;
    pub fn rocksdb_get_current_wal_file(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char) -> *mut rocksdb_wal_file_t;
    pub fn rocksdb_create_iterator_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_create_iterators(
        db: *mut rocksdb_t,
        opts: *mut rocksdb_readoptions_t,
        column_families: *mut *mut rocksdb_column_family_handle_t,
        iterators: *mut *mut rocksdb_iterator_t,
        size: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_create_snapshot(db: *mut rocksdb_t) -> *const rocksdb_snapshot_t;
    pub fn rocksdb_release_snapshot(db: *mut rocksdb_t, snapshot: *const rocksdb_snapshot_t);
    pub fn rocksdb_snapshot_get_sequence_number(snapshot: *const rocksdb_snapshot_t) -> u64;
    pub fn rocksdb_property_value(db: *mut rocksdb_t, propname: *const libc::c_char) -> *mut libc::c_char;
    pub fn rocksdb_property_int(db: *mut rocksdb_t, propname: *const libc::c_char, out_val: *mut u64) -> libc::c_int;
    pub fn rocksdb_property_int_cf(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        propname: *const libc::c_char,
        out_val: *mut u64,
    ) -> libc::c_int;
    pub fn rocksdb_property_value_cf(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        propname: *const libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_approximate_sizes(
        db: *mut rocksdb_t,
        num_ranges: libc::c_int,
        range_start_key: *const *const libc::c_char,
        range_start_key_len: *const usize,
        range_limit_key: *const *const libc::c_char,
        range_limit_key_len: *const usize,
        sizes: *mut u64,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_approximate_sizes_cf(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_ranges: libc::c_int,
        range_start_key: *const *const libc::c_char,
        range_start_key_len: *const usize,
        range_limit_key: *const *const libc::c_char,
        range_limit_key_len: *const usize,
        sizes: *mut u64,
        errptr: *mut *mut libc::c_char,
    );
}
pub const rocksdb_size_approximation_flags_none: _bindgen_ty_1 = 0;
pub const rocksdb_size_approximation_flags_include_memtable: _bindgen_ty_1 = 1;
pub const rocksdb_size_approximation_flags_include_files: _bindgen_ty_1 = 2;
pub const rocksdb_size_approximation_flags_include_blob_files: _bindgen_ty_1 = 4;
pub type _bindgen_ty_1 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_approximate_sizes_cf_with_flags(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_ranges: libc::c_int,
        range_start_key: *const *const libc::c_char,
        range_start_key_len: *const usize,
        range_limit_key: *const *const libc::c_char,
        range_limit_key_len: *const usize,
        include_flags: u8,
        sizes: *mut u64,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_approximate_sizes_with_options(
        db: *mut rocksdb_t,
        options: *const rocksdb_size_approximation_options_t,
        num_ranges: libc::c_int,
        range_start_key: *const *const libc::c_char,
        range_start_key_len: *const usize,
        range_limit_key: *const *const libc::c_char,
        range_limit_key_len: *const usize,
        sizes: *mut u64,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_approximate_sizes_cf_with_options(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        options: *const rocksdb_size_approximation_options_t,
        num_ranges: libc::c_int,
        range_start_key: *const *const libc::c_char,
        range_start_key_len: *const usize,
        range_limit_key: *const *const libc::c_char,
        range_limit_key_len: *const usize,
        sizes: *mut u64,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_size_approximation_options_create() -> *mut rocksdb_size_approximation_options_t;
    pub fn rocksdb_size_approximation_options_destroy(options: *mut rocksdb_size_approximation_options_t);
    pub fn rocksdb_compact_range(
        db: *mut rocksdb_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        limit_key: *const libc::c_char,
        limit_key_len: usize,
    );
    pub fn rocksdb_compact_range_cf(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        limit_key: *const libc::c_char,
        limit_key_len: usize,
    );
    pub fn rocksdb_suggest_compact_range(
        db: *mut rocksdb_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        limit_key: *const libc::c_char,
        limit_key_len: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_suggest_compact_range_cf(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        limit_key: *const libc::c_char,
        limit_key_len: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_compact_range_opt(
        db: *mut rocksdb_t,
        opt: *mut rocksdb_compactoptions_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        limit_key: *const libc::c_char,
        limit_key_len: usize,
    );
    pub fn rocksdb_compact_range_cf_opt(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        opt: *mut rocksdb_compactoptions_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        limit_key: *const libc::c_char,
        limit_key_len: usize,
    );
    pub fn rocksdb_compact_files(
        db: *mut rocksdb_t,
        options: *const rocksdb_compaction_options_t,
        input_file_names: *const *const libc::c_char,
        num_input_file_names: usize,
        output_level: libc::c_int,
        output_path_id: libc::c_int,
        output_file_names: *mut *mut *mut libc::c_char,
        num_output_file_names: *mut usize,
        compaction_job_info: *mut rocksdb_compactionjobinfo_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_compact_files_cf(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        options: *const rocksdb_compaction_options_t,
        input_file_names: *const *const libc::c_char,
        num_input_file_names: usize,
        output_level: libc::c_int,
        output_path_id: libc::c_int,
        output_file_names: *mut *mut *mut libc::c_char,
        num_output_file_names: *mut usize,
        compaction_job_info: *mut rocksdb_compactionjobinfo_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_compact_files_output_file_names_destroy(
        output_file_names: *mut *mut libc::c_char,
        num_output_file_names: usize,
    );
    pub fn rocksdb_livefiles(db: *mut rocksdb_t) -> *const rocksdb_livefiles_t;
    pub fn rocksdb_flush_cfs(
        db: *mut rocksdb_t,
        options: *const rocksdb_flushoptions_t,
        column_family: *mut *mut rocksdb_column_family_handle_t,
        num_column_families: libc::c_int,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_iter_destroy(arg1: *mut rocksdb_iterator_t);
    pub fn rocksdb_iter_valid(arg1: *const rocksdb_iterator_t) -> libc::c_uchar;
    pub fn rocksdb_iter_seek_to_first(arg1: *mut rocksdb_iterator_t);
    pub fn rocksdb_iter_seek_to_last(arg1: *mut rocksdb_iterator_t);
    pub fn rocksdb_iter_seek(arg1: *mut rocksdb_iterator_t, k: *const libc::c_char, klen: usize);
    pub fn rocksdb_iter_seek_for_prev(arg1: *mut rocksdb_iterator_t, k: *const libc::c_char, klen: usize);
    pub fn rocksdb_iter_next(arg1: *mut rocksdb_iterator_t);
    pub fn rocksdb_iter_prev(arg1: *mut rocksdb_iterator_t);
    pub fn rocksdb_iter_key(arg1: *const rocksdb_iterator_t, klen: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_iter_value(arg1: *const rocksdb_iterator_t, vlen: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_iter_timestamp(arg1: *const rocksdb_iterator_t, tslen: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_iter_get_error(arg1: *const rocksdb_iterator_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_iter_key_slice(iter: *const rocksdb_iterator_t) -> rocksdb_slice_t;
    pub fn rocksdb_iter_value_slice(iter: *const rocksdb_iterator_t) -> rocksdb_slice_t;
    pub fn rocksdb_iter_timestamp_slice(iter: *const rocksdb_iterator_t) -> rocksdb_slice_t;
    pub fn rocksdb_iter_refresh(iter: *const rocksdb_iterator_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_wal_iter_next(iter: *mut rocksdb_wal_iterator_t);
    pub fn rocksdb_wal_iter_valid(arg1: *const rocksdb_wal_iterator_t) -> libc::c_uchar;
    pub fn rocksdb_wal_iter_status(iter: *const rocksdb_wal_iterator_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_wal_iter_get_batch(iter: *const rocksdb_wal_iterator_t, seq: *mut u64) -> *mut rocksdb_writebatch_t;
}
pub const rocksdb_wal_file_type_archived_log: _bindgen_ty_2 = 0;
pub const rocksdb_wal_file_type_alive_log: _bindgen_ty_2 = 1;
pub type _bindgen_ty_2 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_get_latest_sequence_number(db: *mut rocksdb_t) -> u64;
    pub fn rocksdb_wal_iter_destroy(iter: *const rocksdb_wal_iterator_t);
    pub fn rocksdb_wal_readoptions_create() -> *mut rocksdb_wal_readoptions_t;
    pub fn rocksdb_wal_readoptions_destroy(options: *mut rocksdb_wal_readoptions_t);
    pub fn rocksdb_wal_readoptions_set_verify_checksums(
        options: *mut rocksdb_wal_readoptions_t,
        verify_checksums: libc::c_uchar,
    );
    pub fn rocksdb_wal_readoptions_get_verify_checksums(options: *mut rocksdb_wal_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_wal_file_path_name(file: *const rocksdb_wal_file_t) -> *const libc::c_char;
    pub fn rocksdb_wal_file_log_number(file: *const rocksdb_wal_file_t) -> u64;
    pub fn rocksdb_wal_file_type(file: *const rocksdb_wal_file_t) -> libc::c_int;
    pub fn rocksdb_wal_file_start_sequence(file: *const rocksdb_wal_file_t) -> u64;
    pub fn rocksdb_wal_file_size_file_bytes(file: *const rocksdb_wal_file_t) -> u64;
    pub fn rocksdb_wal_file_destroy(file: *mut rocksdb_wal_file_t);
    pub fn rocksdb_wal_files_count(files: *const rocksdb_wal_files_t) -> usize;
    pub fn rocksdb_wal_files_get_wal_file(files: *const rocksdb_wal_files_t, index: usize)
    -> *const rocksdb_wal_file_t;
    pub fn rocksdb_wal_files_destroy(files: *mut rocksdb_wal_files_t);
    pub fn rocksdb_writebatch_create() -> *mut rocksdb_writebatch_t;
    pub fn rocksdb_writebatch_create_from(rep: *const libc::c_char, size: usize) -> *mut rocksdb_writebatch_t;
    pub fn rocksdb_writebatch_create_with_params(
        reserved_bytes: usize,
        max_bytes: usize,
        protection_bytes_per_key: usize,
        default_cf_ts_sz: usize,
    ) -> *mut rocksdb_writebatch_t;
    pub fn rocksdb_writebatch_destroy(arg1: *mut rocksdb_writebatch_t);
    pub fn rocksdb_writebatch_clear(b: *mut rocksdb_writebatch_t);
    pub fn rocksdb_writebatch_put(
        b: *mut rocksdb_writebatch_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
    );
    pub fn rocksdb_writebatch_put_cf(
        b: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
    );
    pub fn rocksdb_writebatch_delete(b: *mut rocksdb_writebatch_t, key: *const libc::c_char, klen: usize);
    pub fn rocksdb_writebatch_put_log_data(b: *mut rocksdb_writebatch_t, blob: *const libc::c_char, len: usize);
    pub fn rocksdb_writebatch_set_save_point(b: *mut rocksdb_writebatch_t);
    pub fn rocksdb_writebatch_rollback_to_save_point(b: *mut rocksdb_writebatch_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_writebatch_pop_save_point(b: *mut rocksdb_writebatch_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_writebatch_verify_checksum(b: *mut rocksdb_writebatch_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_writebatch_count(arg1: *mut rocksdb_writebatch_t) -> libc::c_int;
    pub fn rocksdb_writebatch_put_cf_with_ts(
        arg1: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        ts: *const libc::c_char,
        tslen: usize,
        val: *const libc::c_char,
        vlen: usize,
    );
    pub fn rocksdb_writebatch_putv(
        b: *mut rocksdb_writebatch_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        num_values: libc::c_int,
        values_list: *const *const libc::c_char,
        values_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_putv_cf(
        b: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        num_values: libc::c_int,
        values_list: *const *const libc::c_char,
        values_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_merge(
        arg1: *mut rocksdb_writebatch_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
    );
    pub fn rocksdb_writebatch_merge_cf(
        arg1: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
    );
    pub fn rocksdb_writebatch_mergev(
        b: *mut rocksdb_writebatch_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        num_values: libc::c_int,
        values_list: *const *const libc::c_char,
        values_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_mergev_cf(
        b: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        num_values: libc::c_int,
        values_list: *const *const libc::c_char,
        values_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_singledelete(b: *mut rocksdb_writebatch_t, key: *const libc::c_char, klen: usize);
    pub fn rocksdb_writebatch_delete_cf(
        arg1: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
    );
    pub fn rocksdb_writebatch_delete_cf_with_ts(
        arg1: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        ts: *const libc::c_char,
        tslen: usize,
    );
    pub fn rocksdb_writebatch_singledelete_cf(
        b: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
    );
    pub fn rocksdb_writebatch_singledelete_cf_with_ts(
        b: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        ts: *const libc::c_char,
        tslen: usize,
    );
    pub fn rocksdb_writebatch_deletev(
        b: *mut rocksdb_writebatch_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_deletev_cf(
        b: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_delete_range(
        b: *mut rocksdb_writebatch_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        end_key: *const libc::c_char,
        end_key_len: usize,
    );
    pub fn rocksdb_writebatch_delete_range_cf(
        b: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        end_key: *const libc::c_char,
        end_key_len: usize,
    );
    pub fn rocksdb_writebatch_delete_rangev(
        b: *mut rocksdb_writebatch_t,
        num_keys: libc::c_int,
        start_keys_list: *const *const libc::c_char,
        start_keys_list_sizes: *const usize,
        end_keys_list: *const *const libc::c_char,
        end_keys_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_delete_rangev_cf(
        b: *mut rocksdb_writebatch_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: libc::c_int,
        start_keys_list: *const *const libc::c_char,
        start_keys_list_sizes: *const usize,
        end_keys_list: *const *const libc::c_char,
        end_keys_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_iterate(
        arg1: *mut rocksdb_writebatch_t,
        state: *mut libc::c_void,
        put: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                k: *const libc::c_char,
                klen: usize,
                v: *const libc::c_char,
                vlen: usize,
            ),
        >,
        deleted: ::std::option::Option<
            unsafe extern "C" fn(arg1: *mut libc::c_void, k: *const libc::c_char, klen: usize),
        >,
    );
    pub fn rocksdb_writebatch_iterate_ld(
        arg1: *mut rocksdb_writebatch_t,
        state: *mut libc::c_void,
        put: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                k: *const libc::c_char,
                klen: usize,
                v: *const libc::c_char,
                vlen: usize,
            ),
        >,
        deleted: ::std::option::Option<
            unsafe extern "C" fn(arg1: *mut libc::c_void, k: *const libc::c_char, klen: usize),
        >,
        log_data: ::std::option::Option<
            unsafe extern "C" fn(arg1: *mut libc::c_void, blob: *const libc::c_char, blob_len: usize),
        >,
    );
    pub fn rocksdb_writebatch_iterate_cf(
        arg1: *mut rocksdb_writebatch_t,
        state: *mut libc::c_void,
        put_cf: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                cfid: u32,
                k: *const libc::c_char,
                klen: usize,
                v: *const libc::c_char,
                vlen: usize,
            ),
        >,
        deleted_cf: ::std::option::Option<
            unsafe extern "C" fn(arg1: *mut libc::c_void, cfid: u32, k: *const libc::c_char, klen: usize),
        >,
        merge_cf: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                cfid: u32,
                k: *const libc::c_char,
                klen: usize,
                v: *const libc::c_char,
                vlen: usize,
            ),
        >,
    );
    pub fn rocksdb_writebatch_iterate_cf_ld(
        arg1: *mut rocksdb_writebatch_t,
        state: *mut libc::c_void,
        put_cf: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                cfid: u32,
                k: *const libc::c_char,
                klen: usize,
                v: *const libc::c_char,
                vlen: usize,
            ),
        >,
        deleted_cf: ::std::option::Option<
            unsafe extern "C" fn(arg1: *mut libc::c_void, cfid: u32, k: *const libc::c_char, klen: usize),
        >,
        merge_cf: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                cfid: u32,
                k: *const libc::c_char,
                klen: usize,
                v: *const libc::c_char,
                vlen: usize,
            ),
        >,
        log_data: ::std::option::Option<
            unsafe extern "C" fn(arg1: *mut libc::c_void, blob: *const libc::c_char, blob_len: usize),
        >,
    );
    pub fn rocksdb_writebatch_data(arg1: *mut rocksdb_writebatch_t, size: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_writebatch_update_timestamps(
        wb: *mut rocksdb_writebatch_t,
        ts: *const libc::c_char,
        tslen: usize,
        state: *mut libc::c_void,
        get_ts_size: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: u32) -> usize>,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_writebatch_wi_create(
        reserved_bytes: usize,
        overwrite_keys: libc::c_uchar,
    ) -> *mut rocksdb_writebatch_wi_t;
    pub fn rocksdb_writebatch_wi_create_with_params(
        backup_index_comparator: *mut rocksdb_comparator_t,
        reserved_bytes: usize,
        overwrite_key: libc::c_uchar,
        max_bytes: usize,
        protection_bytes_per_key: usize,
    ) -> *mut rocksdb_writebatch_wi_t;
    pub fn rocksdb_writebatch_wi_destroy(arg1: *mut rocksdb_writebatch_wi_t);
    pub fn rocksdb_writebatch_wi_clear(arg1: *mut rocksdb_writebatch_wi_t);
    pub fn rocksdb_writebatch_wi_count(b: *mut rocksdb_writebatch_wi_t) -> libc::c_int;
    pub fn rocksdb_writebatch_wi_put(
        arg1: *mut rocksdb_writebatch_wi_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
    );
    pub fn rocksdb_writebatch_wi_put_cf(
        arg1: *mut rocksdb_writebatch_wi_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
    );
    pub fn rocksdb_writebatch_wi_putv(
        b: *mut rocksdb_writebatch_wi_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        num_values: libc::c_int,
        values_list: *const *const libc::c_char,
        values_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_wi_putv_cf(
        b: *mut rocksdb_writebatch_wi_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        num_values: libc::c_int,
        values_list: *const *const libc::c_char,
        values_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_wi_merge(
        arg1: *mut rocksdb_writebatch_wi_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
    );
    pub fn rocksdb_writebatch_wi_merge_cf(
        arg1: *mut rocksdb_writebatch_wi_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
    );
    pub fn rocksdb_writebatch_wi_mergev(
        b: *mut rocksdb_writebatch_wi_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        num_values: libc::c_int,
        values_list: *const *const libc::c_char,
        values_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_wi_mergev_cf(
        b: *mut rocksdb_writebatch_wi_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        num_values: libc::c_int,
        values_list: *const *const libc::c_char,
        values_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_wi_delete(arg1: *mut rocksdb_writebatch_wi_t, key: *const libc::c_char, klen: usize);
    pub fn rocksdb_writebatch_wi_singledelete(
        arg1: *mut rocksdb_writebatch_wi_t,
        key: *const libc::c_char,
        klen: usize,
    );
    pub fn rocksdb_writebatch_wi_delete_cf(
        arg1: *mut rocksdb_writebatch_wi_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
    );
    pub fn rocksdb_writebatch_wi_singledelete_cf(
        arg1: *mut rocksdb_writebatch_wi_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
    );
    pub fn rocksdb_writebatch_wi_deletev(
        b: *mut rocksdb_writebatch_wi_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_wi_deletev_cf(
        b: *mut rocksdb_writebatch_wi_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: libc::c_int,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_wi_delete_range(
        b: *mut rocksdb_writebatch_wi_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        end_key: *const libc::c_char,
        end_key_len: usize,
    );
    pub fn rocksdb_writebatch_wi_delete_range_cf(
        b: *mut rocksdb_writebatch_wi_t,
        column_family: *mut rocksdb_column_family_handle_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        end_key: *const libc::c_char,
        end_key_len: usize,
    );
    pub fn rocksdb_writebatch_wi_delete_rangev(
        b: *mut rocksdb_writebatch_wi_t,
        num_keys: libc::c_int,
        start_keys_list: *const *const libc::c_char,
        start_keys_list_sizes: *const usize,
        end_keys_list: *const *const libc::c_char,
        end_keys_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_wi_delete_rangev_cf(
        b: *mut rocksdb_writebatch_wi_t,
        column_family: *mut rocksdb_column_family_handle_t,
        num_keys: libc::c_int,
        start_keys_list: *const *const libc::c_char,
        start_keys_list_sizes: *const usize,
        end_keys_list: *const *const libc::c_char,
        end_keys_list_sizes: *const usize,
    );
    pub fn rocksdb_writebatch_wi_put_log_data(
        arg1: *mut rocksdb_writebatch_wi_t,
        blob: *const libc::c_char,
        len: usize,
    );
    pub fn rocksdb_writebatch_wi_iterate(
        b: *mut rocksdb_writebatch_wi_t,
        state: *mut libc::c_void,
        put: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                k: *const libc::c_char,
                klen: usize,
                v: *const libc::c_char,
                vlen: usize,
            ),
        >,
        deleted: ::std::option::Option<
            unsafe extern "C" fn(arg1: *mut libc::c_void, k: *const libc::c_char, klen: usize),
        >,
    );
    pub fn rocksdb_writebatch_wi_data(b: *mut rocksdb_writebatch_wi_t, size: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_writebatch_wi_set_save_point(arg1: *mut rocksdb_writebatch_wi_t);
    pub fn rocksdb_writebatch_wi_rollback_to_save_point(
        arg1: *mut rocksdb_writebatch_wi_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_writebatch_wi_get_from_batch(
        wbwi: *mut rocksdb_writebatch_wi_t,
        options: *const rocksdb_options_t,
        key: *const libc::c_char,
        keylen: usize,
        vallen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_writebatch_wi_get_from_batch_cf(
        wbwi: *mut rocksdb_writebatch_wi_t,
        options: *const rocksdb_options_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        vallen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_writebatch_wi_get_from_batch_and_db(
        wbwi: *mut rocksdb_writebatch_wi_t,
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        vallen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_writebatch_wi_get_pinned_from_batch_and_db(
        wbwi: *mut rocksdb_writebatch_wi_t,
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_writebatch_wi_get_from_batch_and_db_cf(
        wbwi: *mut rocksdb_writebatch_wi_t,
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        vallen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_writebatch_wi_get_pinned_from_batch_and_db_cf(
        wbwi: *mut rocksdb_writebatch_wi_t,
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_write_writebatch_wi(
        db: *mut rocksdb_t,
        options: *const rocksdb_writeoptions_t,
        wbwi: *mut rocksdb_writebatch_wi_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_writebatch_wi_create_iterator_with_base(
        wbwi: *mut rocksdb_writebatch_wi_t,
        base_iterator: *mut rocksdb_iterator_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_writebatch_wi_create_iterator_with_base_readopts(
        wbwi: *mut rocksdb_writebatch_wi_t,
        base_iterator: *mut rocksdb_iterator_t,
        options: *const rocksdb_readoptions_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_writebatch_wi_create_iterator_with_base_cf(
        wbwi: *mut rocksdb_writebatch_wi_t,
        base_iterator: *mut rocksdb_iterator_t,
        cf: *mut rocksdb_column_family_handle_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_writebatch_wi_create_iterator_with_base_cf_readopts(
        wbwi: *mut rocksdb_writebatch_wi_t,
        base_iterator: *mut rocksdb_iterator_t,
        cf: *mut rocksdb_column_family_handle_t,
        options: *const rocksdb_readoptions_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_writebatch_wi_update_timestamps(
        wbwi: *mut rocksdb_writebatch_wi_t,
        ts: *const libc::c_char,
        tslen: usize,
        state: *mut libc::c_void,
        get_ts_size: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: u32) -> usize>,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_load_latest_options(
        db_path: *const libc::c_char,
        env: *mut rocksdb_env_t,
        ignore_unknown_options: bool,
        cache: *mut rocksdb_cache_t,
        db_options: *mut *mut rocksdb_options_t,
        num_column_families: *mut usize,
        column_family_names: *mut *mut *mut libc::c_char,
        column_family_options: *mut *mut *mut rocksdb_options_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_load_latest_options_destroy(
        db_options: *mut rocksdb_options_t,
        list_column_family_names: *mut *mut libc::c_char,
        list_column_family_options: *mut *mut rocksdb_options_t,
        len: usize,
    );
    pub fn rocksdb_block_based_options_create() -> *mut rocksdb_block_based_table_options_t;
    pub fn rocksdb_block_based_options_destroy(options: *mut rocksdb_block_based_table_options_t);
    pub fn rocksdb_block_based_options_set_data_block_hash_ratio(
        options: *mut rocksdb_block_based_table_options_t,
        v: f64,
    );
    pub fn rocksdb_block_based_options_set_top_level_index_pinning_tier(
        options: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_set_partition_pinning_tier(
        options: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_set_unpartitioned_pinning_tier(
        options: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_set_filter_policy(
        options: *mut rocksdb_block_based_table_options_t,
        filter_policy: *mut rocksdb_filterpolicy_t,
    );
    pub fn rocksdb_block_based_options_set_block_cache(
        options: *mut rocksdb_block_based_table_options_t,
        block_cache: *mut rocksdb_cache_t,
    );
    pub fn rocksdb_block_based_options_set_user_defined_index_factory_from_string(
        options: *mut rocksdb_block_based_table_options_t,
        value: *const libc::c_char,
        value_len: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_block_based_options_clear_user_defined_index_factory(
        options: *mut rocksdb_block_based_table_options_t,
    );
    pub fn rocksdb_block_based_options_get_user_defined_index_factory_name(
        options: *const rocksdb_block_based_table_options_t,
        name_len: *mut usize,
    ) -> *const libc::c_char;
}
pub const rocksdb_block_based_table_index_type_binary_search: _bindgen_ty_3 = 0;
pub const rocksdb_block_based_table_index_type_hash_search: _bindgen_ty_3 = 1;
pub const rocksdb_block_based_table_index_type_two_level_index_search: _bindgen_ty_3 = 2;
pub type _bindgen_ty_3 = libc::c_uint;
pub const rocksdb_block_based_table_data_block_index_type_binary_search: _bindgen_ty_4 = 0;
pub const rocksdb_block_based_table_data_block_index_type_binary_search_and_hash: _bindgen_ty_4 = 1;
pub type _bindgen_ty_4 = libc::c_uint;
pub const rocksdb_block_based_table_index_block_search_type_binary: _bindgen_ty_5 = 0;
pub const rocksdb_block_based_table_index_block_search_type_interpolation: _bindgen_ty_5 = 1;
pub const rocksdb_block_based_table_index_block_search_type_auto: _bindgen_ty_5 = 2;
pub type _bindgen_ty_5 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_options_set_block_based_table_factory(
        opt: *mut rocksdb_options_t,
        table_options: *mut rocksdb_block_based_table_options_t,
    );
}
pub const rocksdb_block_based_k_fallback_pinning_tier: _bindgen_ty_6 = 0;
pub const rocksdb_block_based_k_none_pinning_tier: _bindgen_ty_6 = 1;
pub const rocksdb_block_based_k_flush_and_similar_pinning_tier: _bindgen_ty_6 = 2;
pub const rocksdb_block_based_k_all_pinning_tier: _bindgen_ty_6 = 3;
pub type _bindgen_ty_6 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_options_set_write_buffer_manager(
        opt: *mut rocksdb_options_t,
        wbm: *mut rocksdb_write_buffer_manager_t,
    );
    pub fn rocksdb_options_set_sst_file_manager(opt: *mut rocksdb_options_t, sfm: *mut rocksdb_sst_file_manager_t);
    pub fn rocksdb_flushjobinfo_cf_id(info: *const rocksdb_flushjobinfo_t) -> u32;
    pub fn rocksdb_flushjobinfo_cf_name(info: *const rocksdb_flushjobinfo_t, size: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_flushjobinfo_file_path(info: *const rocksdb_flushjobinfo_t, size: *mut usize)
    -> *const libc::c_char;
    pub fn rocksdb_flushjobinfo_file_number(info: *const rocksdb_flushjobinfo_t) -> u64;
    pub fn rocksdb_flushjobinfo_oldest_blob_file_number(info: *const rocksdb_flushjobinfo_t) -> u64;
    pub fn rocksdb_flushjobinfo_thread_id(info: *const rocksdb_flushjobinfo_t) -> u64;
    pub fn rocksdb_flushjobinfo_job_id(info: *const rocksdb_flushjobinfo_t) -> libc::c_int;
    pub fn rocksdb_flushjobinfo_triggered_writes_slowdown(info: *const rocksdb_flushjobinfo_t) -> libc::c_uchar;
    pub fn rocksdb_flushjobinfo_triggered_writes_stop(info: *const rocksdb_flushjobinfo_t) -> libc::c_uchar;
    pub fn rocksdb_flushjobinfo_smallest_seqno(info: *const rocksdb_flushjobinfo_t) -> u64;
    pub fn rocksdb_flushjobinfo_largest_seqno(info: *const rocksdb_flushjobinfo_t) -> u64;
    pub fn rocksdb_flushjobinfo_flush_reason(info: *const rocksdb_flushjobinfo_t) -> u32;
    pub fn rocksdb_flushjobinfo_blob_compression_type(info: *const rocksdb_flushjobinfo_t) -> u32;
    pub fn rocksdb_compactionjobinfo_cf_id(info: *const rocksdb_compactionjobinfo_t) -> u32;
    pub fn rocksdb_compactionjobinfo_cf_name(
        info: *const rocksdb_compactionjobinfo_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionjobinfo_status(info: *const rocksdb_compactionjobinfo_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_compactionjobinfo_thread_id(info: *const rocksdb_compactionjobinfo_t) -> u64;
    pub fn rocksdb_compactionjobinfo_job_id(info: *const rocksdb_compactionjobinfo_t) -> libc::c_int;
    pub fn rocksdb_compactionjobinfo_num_l0_files(info: *const rocksdb_compactionjobinfo_t) -> libc::c_int;
    pub fn rocksdb_compactionjobinfo_base_input_level(info: *const rocksdb_compactionjobinfo_t) -> libc::c_int;
    pub fn rocksdb_compactionjobinfo_output_level(info: *const rocksdb_compactionjobinfo_t) -> libc::c_int;
    pub fn rocksdb_compactionjobinfo_compaction_reason(info: *const rocksdb_compactionjobinfo_t) -> u32;
    pub fn rocksdb_compactionjobinfo_compression(info: *const rocksdb_compactionjobinfo_t) -> u32;
    pub fn rocksdb_compactionjobinfo_blob_compression_type(info: *const rocksdb_compactionjobinfo_t) -> u32;
    pub fn rocksdb_compactionjobinfo_aborted(info: *const rocksdb_compactionjobinfo_t) -> libc::c_uchar;
    pub fn rocksdb_subcompactionjobinfo_cf_id(info: *const rocksdb_subcompactionjobinfo_t) -> u32;
    pub fn rocksdb_subcompactionjobinfo_cf_name(
        info: *const rocksdb_subcompactionjobinfo_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_subcompactionjobinfo_status(
        info: *const rocksdb_subcompactionjobinfo_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_subcompactionjobinfo_thread_id(info: *const rocksdb_subcompactionjobinfo_t) -> u64;
    pub fn rocksdb_subcompactionjobinfo_job_id(info: *const rocksdb_subcompactionjobinfo_t) -> libc::c_int;
    pub fn rocksdb_subcompactionjobinfo_subcompaction_job_id(
        info: *const rocksdb_subcompactionjobinfo_t,
    ) -> libc::c_int;
    pub fn rocksdb_subcompactionjobinfo_base_input_level(info: *const rocksdb_subcompactionjobinfo_t) -> libc::c_int;
    pub fn rocksdb_subcompactionjobinfo_output_level(info: *const rocksdb_subcompactionjobinfo_t) -> libc::c_int;
    pub fn rocksdb_subcompactionjobinfo_compaction_reason(info: *const rocksdb_subcompactionjobinfo_t) -> u32;
    pub fn rocksdb_subcompactionjobinfo_compression(info: *const rocksdb_subcompactionjobinfo_t) -> u32;
    pub fn rocksdb_subcompactionjobinfo_blob_compression_type(info: *const rocksdb_subcompactionjobinfo_t) -> u32;
    pub fn rocksdb_externalfileingestioninfo_cf_name(
        info: *const rocksdb_externalfileingestioninfo_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_externalfileingestioninfo_external_file_path(
        info: *const rocksdb_externalfileingestioninfo_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_externalfileingestioninfo_internal_file_path(
        info: *const rocksdb_externalfileingestioninfo_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_externalfileingestioninfo_global_seqno(info: *const rocksdb_externalfileingestioninfo_t) -> u64;
    pub fn rocksdb_memtableinfo_cf_name(info: *const rocksdb_memtableinfo_t, size: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_memtableinfo_first_seqno(info: *const rocksdb_memtableinfo_t) -> u64;
    pub fn rocksdb_memtableinfo_earliest_seqno(info: *const rocksdb_memtableinfo_t) -> u64;
    pub fn rocksdb_memtableinfo_num_entries(info: *const rocksdb_memtableinfo_t) -> u64;
    pub fn rocksdb_memtableinfo_num_deletes(info: *const rocksdb_memtableinfo_t) -> u64;
    pub fn rocksdb_memtableinfo_newest_udt(
        info: *const rocksdb_memtableinfo_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionjobinfo_input_files_count(info: *const rocksdb_compactionjobinfo_t) -> usize;
    pub fn rocksdb_compactionjobinfo_output_files_count(info: *const rocksdb_compactionjobinfo_t) -> usize;
    pub fn rocksdb_compactionjobinfo_elapsed_micros(info: *const rocksdb_compactionjobinfo_t) -> u64;
    pub fn rocksdb_compactionjobinfo_num_corrupt_keys(info: *const rocksdb_compactionjobinfo_t) -> u64;
    pub fn rocksdb_compactionjobinfo_input_records(info: *const rocksdb_compactionjobinfo_t) -> u64;
    pub fn rocksdb_compactionjobinfo_output_records(info: *const rocksdb_compactionjobinfo_t) -> u64;
    pub fn rocksdb_compactionjobinfo_total_input_bytes(info: *const rocksdb_compactionjobinfo_t) -> u64;
    pub fn rocksdb_compactionjobinfo_total_output_bytes(info: *const rocksdb_compactionjobinfo_t) -> u64;
    pub fn rocksdb_compactionjobinfo_num_input_files(info: *const rocksdb_compactionjobinfo_t) -> usize;
    pub fn rocksdb_compactionjobinfo_num_input_files_at_output_level(info: *const rocksdb_compactionjobinfo_t)
    -> usize;
    pub fn rocksdb_writestallinfo_cf_name(
        info: *const rocksdb_writestallinfo_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_writestallinfo_cur(info: *const rocksdb_writestallinfo_t) -> *const rocksdb_writestallcondition_t;
    pub fn rocksdb_writestallinfo_prev(info: *const rocksdb_writestallinfo_t) -> *const rocksdb_writestallcondition_t;
    pub fn rocksdb_table_properties_orig_file_number(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_data_size(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_uncompressed_data_size(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_index_size(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_index_partitions(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_top_level_index_size(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_index_key_is_user_key(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_index_value_is_delta_encoded(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_udi_is_primary_index(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_filter_size(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_raw_key_size(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_raw_value_size(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_num_data_blocks(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_num_data_blocks_compression_rejected(
        props: *const rocksdb_table_properties_t,
    ) -> u64;
    pub fn rocksdb_table_properties_num_data_blocks_compression_bypassed(
        props: *const rocksdb_table_properties_t,
    ) -> u64;
    pub fn rocksdb_table_properties_num_uniform_blocks(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_num_entries(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_num_filter_entries(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_num_deletions(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_num_merge_operands(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_num_range_deletions(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_format_version(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_fixed_key_len(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_column_family_id(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_creation_time(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_oldest_key_time(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_newest_key_time(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_file_creation_time(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_slow_compression_estimated_data_size(
        props: *const rocksdb_table_properties_t,
    ) -> u64;
    pub fn rocksdb_table_properties_fast_compression_estimated_data_size(
        props: *const rocksdb_table_properties_t,
    ) -> u64;
    pub fn rocksdb_table_properties_external_sst_file_global_seqno_offset(
        props: *const rocksdb_table_properties_t,
    ) -> u64;
    pub fn rocksdb_table_properties_tail_start_offset(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_user_defined_timestamps_persisted(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_key_largest_seqno(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_key_smallest_seqno(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_data_block_restart_interval(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_index_block_restart_interval(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_separate_key_value_in_data_block(props: *const rocksdb_table_properties_t) -> u64;
    pub fn rocksdb_table_properties_db_id(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_db_session_id(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_db_host_id(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_column_family_name(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_filter_policy_name(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_comparator_name(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_merge_operator_name(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_prefix_extractor_name(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_property_collectors_names(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_compression_name(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_compression_options(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_seqno_to_time_mapping(
        props: *const rocksdb_table_properties_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compaction_job_stats_elapsed_micros(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_cpu_micros(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_has_accurate_num_input_records(
        stats: *const rocksdb_compaction_job_stats_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_compaction_job_stats_num_input_records(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_num_blobs_read(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_num_input_files(stats: *const rocksdb_compaction_job_stats_t) -> usize;
    pub fn rocksdb_compaction_job_stats_num_input_files_trivially_moved(
        stats: *const rocksdb_compaction_job_stats_t,
    ) -> usize;
    pub fn rocksdb_compaction_job_stats_num_input_files_at_output_level(
        stats: *const rocksdb_compaction_job_stats_t,
    ) -> usize;
    pub fn rocksdb_compaction_job_stats_num_filtered_input_files(stats: *const rocksdb_compaction_job_stats_t)
    -> usize;
    pub fn rocksdb_compaction_job_stats_num_filtered_input_files_at_output_level(
        stats: *const rocksdb_compaction_job_stats_t,
    ) -> usize;
    pub fn rocksdb_compaction_job_stats_num_output_records(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_num_output_files(stats: *const rocksdb_compaction_job_stats_t) -> usize;
    pub fn rocksdb_compaction_job_stats_num_output_files_blob(stats: *const rocksdb_compaction_job_stats_t) -> usize;
    pub fn rocksdb_compaction_job_stats_is_full_compaction(
        stats: *const rocksdb_compaction_job_stats_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_compaction_job_stats_is_manual_compaction(
        stats: *const rocksdb_compaction_job_stats_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_compaction_job_stats_is_remote_compaction(
        stats: *const rocksdb_compaction_job_stats_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_compaction_job_stats_total_input_bytes(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_total_blob_bytes_read(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_total_output_bytes(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_total_output_bytes_blob(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_total_skipped_input_bytes(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_num_records_replaced(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_total_input_raw_key_bytes(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_total_input_raw_value_bytes(
        stats: *const rocksdb_compaction_job_stats_t,
    ) -> u64;
    pub fn rocksdb_compaction_job_stats_num_input_deletion_records(stats: *const rocksdb_compaction_job_stats_t)
    -> u64;
    pub fn rocksdb_compaction_job_stats_num_expired_deletion_records(
        stats: *const rocksdb_compaction_job_stats_t,
    ) -> u64;
    pub fn rocksdb_compaction_job_stats_num_corrupt_keys(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_file_write_nanos(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_file_range_sync_nanos(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_file_fsync_nanos(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_file_prepare_write_nanos(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_smallest_output_key_prefix(
        stats: *const rocksdb_compaction_job_stats_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compaction_job_stats_largest_output_key_prefix(
        stats: *const rocksdb_compaction_job_stats_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compaction_job_stats_num_single_del_fallthru(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_job_stats_num_single_del_mismatch(stats: *const rocksdb_compaction_job_stats_t) -> u64;
    pub fn rocksdb_compaction_file_info_level(info: *const rocksdb_compaction_file_info_t) -> libc::c_int;
    pub fn rocksdb_compaction_file_info_file_number(info: *const rocksdb_compaction_file_info_t) -> u64;
    pub fn rocksdb_compaction_file_info_oldest_blob_file_number(info: *const rocksdb_compaction_file_info_t) -> u64;
    pub fn rocksdb_blob_file_addition_info_blob_file_path(
        info: *const rocksdb_blob_file_addition_info_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_blob_file_addition_info_blob_file_number(info: *const rocksdb_blob_file_addition_info_t) -> u64;
    pub fn rocksdb_blob_file_addition_info_total_blob_count(info: *const rocksdb_blob_file_addition_info_t) -> u64;
    pub fn rocksdb_blob_file_addition_info_total_blob_bytes(info: *const rocksdb_blob_file_addition_info_t) -> u64;
    pub fn rocksdb_blob_file_garbage_info_blob_file_path(
        info: *const rocksdb_blob_file_garbage_info_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_blob_file_garbage_info_blob_file_number(info: *const rocksdb_blob_file_garbage_info_t) -> u64;
    pub fn rocksdb_blob_file_garbage_info_garbage_blob_count(info: *const rocksdb_blob_file_garbage_info_t) -> u64;
    pub fn rocksdb_blob_file_garbage_info_garbage_blob_bytes(info: *const rocksdb_blob_file_garbage_info_t) -> u64;
    pub fn rocksdb_compactionjobinfo_create() -> *mut rocksdb_compactionjobinfo_t;
    pub fn rocksdb_compactionjobinfo_destroy(info: *mut rocksdb_compactionjobinfo_t);
    pub fn rocksdb_reset_status(status_ptr: *mut rocksdb_status_ptr_t);
    pub fn rocksdb_status_ptr_get_error(status: *mut rocksdb_status_ptr_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_table_properties_has_key_largest_seqno(props: *const rocksdb_table_properties_t) -> libc::c_uchar;
    pub fn rocksdb_table_properties_has_key_smallest_seqno(props: *const rocksdb_table_properties_t) -> libc::c_uchar;
    pub fn rocksdb_table_properties_user_collected_properties_count(props: *const rocksdb_table_properties_t) -> usize;
    pub fn rocksdb_table_properties_user_collected_properties_key_at(
        props: *const rocksdb_table_properties_t,
        pos: usize,
        key_len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_user_collected_properties_value_at(
        props: *const rocksdb_table_properties_t,
        pos: usize,
        value_len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_readable_properties_count(props: *const rocksdb_table_properties_t) -> usize;
    pub fn rocksdb_table_properties_readable_properties_key_at(
        props: *const rocksdb_table_properties_t,
        pos: usize,
        key_len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_table_properties_readable_properties_value_at(
        props: *const rocksdb_table_properties_t,
        pos: usize,
        value_len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_flushjobinfo_table_properties(
        info: *const rocksdb_flushjobinfo_t,
    ) -> *const rocksdb_table_properties_t;
    pub fn rocksdb_flushjobinfo_blob_file_addition_infos_count(info: *const rocksdb_flushjobinfo_t) -> usize;
    pub fn rocksdb_flushjobinfo_blob_file_addition_info_at(
        info: *const rocksdb_flushjobinfo_t,
        pos: usize,
    ) -> *const rocksdb_blob_file_addition_info_t;
    pub fn rocksdb_compactionjobinfo_input_file_at(
        info: *const rocksdb_compactionjobinfo_t,
        pos: usize,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionjobinfo_output_file_at(
        info: *const rocksdb_compactionjobinfo_t,
        pos: usize,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionjobinfo_stats(
        info: *const rocksdb_compactionjobinfo_t,
    ) -> *const rocksdb_compaction_job_stats_t;
    pub fn rocksdb_compactionjobinfo_input_file_infos_count(info: *const rocksdb_compactionjobinfo_t) -> usize;
    pub fn rocksdb_compactionjobinfo_input_file_info_at(
        info: *const rocksdb_compactionjobinfo_t,
        pos: usize,
    ) -> *const rocksdb_compaction_file_info_t;
    pub fn rocksdb_compactionjobinfo_output_file_infos_count(info: *const rocksdb_compactionjobinfo_t) -> usize;
    pub fn rocksdb_compactionjobinfo_output_file_info_at(
        info: *const rocksdb_compactionjobinfo_t,
        pos: usize,
    ) -> *const rocksdb_compaction_file_info_t;
    pub fn rocksdb_compactionjobinfo_table_properties_count(info: *const rocksdb_compactionjobinfo_t) -> usize;
    pub fn rocksdb_compactionjobinfo_table_properties_key_at(
        info: *const rocksdb_compactionjobinfo_t,
        pos: usize,
        key_len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionjobinfo_table_properties_value_at(
        info: *const rocksdb_compactionjobinfo_t,
        pos: usize,
    ) -> *const rocksdb_table_properties_t;
    pub fn rocksdb_compactionjobinfo_table_properties_for_file(
        info: *const rocksdb_compactionjobinfo_t,
        file_name: *const libc::c_char,
        file_name_len: usize,
    ) -> *const rocksdb_table_properties_t;
    pub fn rocksdb_compactionjobinfo_blob_file_addition_infos_count(info: *const rocksdb_compactionjobinfo_t) -> usize;
    pub fn rocksdb_compactionjobinfo_blob_file_addition_info_at(
        info: *const rocksdb_compactionjobinfo_t,
        pos: usize,
    ) -> *const rocksdb_blob_file_addition_info_t;
    pub fn rocksdb_compactionjobinfo_blob_file_garbage_infos_count(info: *const rocksdb_compactionjobinfo_t) -> usize;
    pub fn rocksdb_compactionjobinfo_blob_file_garbage_info_at(
        info: *const rocksdb_compactionjobinfo_t,
        pos: usize,
    ) -> *const rocksdb_blob_file_garbage_info_t;
    pub fn rocksdb_subcompactionjobinfo_stats(
        info: *const rocksdb_subcompactionjobinfo_t,
    ) -> *const rocksdb_compaction_job_stats_t;
    pub fn rocksdb_externalfileingestioninfo_table_properties(
        info: *const rocksdb_externalfileingestioninfo_t,
    ) -> *const rocksdb_table_properties_t;
}
pub type on_flush_begin_cb = ::std::option::Option<
    unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: *mut rocksdb_t, arg3: *const rocksdb_flushjobinfo_t),
>;
pub type on_flush_completed_cb = ::std::option::Option<
    unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: *mut rocksdb_t, arg3: *const rocksdb_flushjobinfo_t),
>;
pub type on_compaction_begin_cb = ::std::option::Option<
    unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: *mut rocksdb_t, arg3: *const rocksdb_compactionjobinfo_t),
>;
pub type on_compaction_completed_cb = ::std::option::Option<
    unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: *mut rocksdb_t, arg3: *const rocksdb_compactionjobinfo_t),
>;
pub type on_subcompaction_begin_cb =
    ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: *const rocksdb_subcompactionjobinfo_t)>;
pub type on_subcompaction_completed_cb =
    ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: *const rocksdb_subcompactionjobinfo_t)>;
pub type on_external_file_ingested_cb = ::std::option::Option<
    unsafe extern "C" fn(
        arg1: *mut libc::c_void,
        arg2: *mut rocksdb_t,
        arg3: *const rocksdb_externalfileingestioninfo_t,
    ),
>;
pub type on_background_error_cb =
    ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: u32, arg3: *mut rocksdb_status_ptr_t)>;
pub type on_stall_conditions_changed_cb =
    ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: *const rocksdb_writestallinfo_t)>;
pub type rocksdb_logger_logv_cb =
    ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void, log_level: u32, arg2: *const libc::c_char)>;
pub type on_memtable_sealed_cb =
    ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void, arg2: *const rocksdb_memtableinfo_t)>;
unsafe extern "C" {
    pub fn rocksdb_eventlistener_create(
        state_: *mut libc::c_void,
        destructor_: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        on_flush_begin: on_flush_begin_cb,
        on_flush_completed: on_flush_completed_cb,
        on_compaction_begin: on_compaction_begin_cb,
        on_compaction_completed: on_compaction_completed_cb,
        on_subcompaction_begin: on_subcompaction_begin_cb,
        on_subcompaction_completed: on_subcompaction_completed_cb,
        on_external_file_ingested: on_external_file_ingested_cb,
        on_background_error: on_background_error_cb,
        on_stall_conditions_changed: on_stall_conditions_changed_cb,
        on_memtable_sealed: on_memtable_sealed_cb,
    ) -> *mut rocksdb_eventlistener_t;
    pub fn rocksdb_eventlistener_destroy(arg1: *mut rocksdb_eventlistener_t);
    pub fn rocksdb_options_add_eventlistener(arg1: *mut rocksdb_options_t, arg2: *mut rocksdb_eventlistener_t);
    pub fn rocksdb_cuckoo_options_create() -> *mut rocksdb_cuckoo_table_options_t;
    pub fn rocksdb_cuckoo_options_destroy(options: *mut rocksdb_cuckoo_table_options_t);
    pub fn rocksdb_cuckoo_options_set_hash_ratio(options: *mut rocksdb_cuckoo_table_options_t, v: f64);
    pub fn rocksdb_options_set_cuckoo_table_factory(
        opt: *mut rocksdb_options_t,
        table_options: *mut rocksdb_cuckoo_table_options_t,
    );
    pub fn rocksdb_set_options(
        db: *mut rocksdb_t,
        count: libc::c_int,
        keys: *const *const libc::c_char,
        values: *const *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_set_db_options(
        db: *mut rocksdb_t,
        count: libc::c_int,
        keys: *const *const libc::c_char,
        values: *const *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_set_options_cf(
        db: *mut rocksdb_t,
        handle: *mut rocksdb_column_family_handle_t,
        count: libc::c_int,
        keys: *const *const libc::c_char,
        values: *const *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_options_create() -> *mut rocksdb_options_t;
    pub fn rocksdb_options_destroy(arg1: *mut rocksdb_options_t);
    pub fn rocksdb_options_create_copy(arg1: *mut rocksdb_options_t) -> *mut rocksdb_options_t;
    pub fn rocksdb_options_increase_parallelism(opt: *mut rocksdb_options_t, total_threads: libc::c_int);
    pub fn rocksdb_options_optimize_for_point_lookup(opt: *mut rocksdb_options_t, block_cache_size_mb: u64);
    pub fn rocksdb_options_optimize_level_style_compaction(opt: *mut rocksdb_options_t, memtable_memory_budget: u64);
    pub fn rocksdb_options_optimize_universal_style_compaction(
        opt: *mut rocksdb_options_t,
        memtable_memory_budget: u64,
    );
    pub fn rocksdb_options_set_allow_ingest_behind(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_allow_ingest_behind(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_compaction_filter(arg1: *mut rocksdb_options_t, arg2: *mut rocksdb_compactionfilter_t);
    pub fn rocksdb_options_set_compaction_filter_factory(
        arg1: *mut rocksdb_options_t,
        arg2: *mut rocksdb_compactionfilterfactory_t,
    );
    pub fn rocksdb_options_compaction_readahead_size(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_compaction_readahead_size(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_comparator(arg1: *mut rocksdb_options_t, arg2: *mut rocksdb_comparator_t);
    pub fn rocksdb_options_set_merge_operator(arg1: *mut rocksdb_options_t, arg2: *mut rocksdb_mergeoperator_t);
    pub fn rocksdb_options_set_wal_filter(arg1: *mut rocksdb_options_t, arg2: *mut rocksdb_walfilter_t);
    pub fn rocksdb_options_clear_wal_filter(arg1: *mut rocksdb_options_t);
    pub fn rocksdb_options_set_uint64add_merge_operator(arg1: *mut rocksdb_options_t);
    pub fn rocksdb_options_set_compression_per_level(
        opt: *mut rocksdb_options_t,
        level_values: *const libc::c_int,
        num_levels: usize,
    );
    pub fn rocksdb_options_set_create_if_missing(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_create_if_missing(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_create_missing_column_families(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_create_missing_column_families(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_error_if_exists(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_error_if_exists(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_paranoid_checks(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_paranoid_checks(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_open_files_async(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_open_files_async(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_db_paths(
        arg1: *mut rocksdb_options_t,
        path_values: *mut *const rocksdb_dbpath_t,
        num_paths: usize,
    );
    pub fn rocksdb_options_set_cf_paths(
        arg1: *mut rocksdb_options_t,
        path_values: *mut *const rocksdb_dbpath_t,
        num_paths: usize,
    );
    pub fn rocksdb_options_set_env(arg1: *mut rocksdb_options_t, arg2: *mut rocksdb_env_t);
    pub fn rocksdb_options_set_info_log(arg1: *mut rocksdb_options_t, arg2: *mut rocksdb_logger_t);
    pub fn rocksdb_options_get_info_log(opt: *mut rocksdb_options_t) -> *mut rocksdb_logger_t;
    pub fn rocksdb_options_set_info_log_level(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_info_log_level(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_logger_create_stderr_logger(
        log_level: libc::c_int,
        prefix: *const libc::c_char,
    ) -> *mut rocksdb_logger_t;
    pub fn rocksdb_logger_create_callback_logger(
        log_level: libc::c_int,
        arg1: ::std::option::Option<
            unsafe extern "C" fn(priv_: *mut libc::c_void, lev: libc::c_uint, msg: *mut libc::c_char, len: usize),
        >,
        priv_: *mut libc::c_void,
    ) -> *mut rocksdb_logger_t;
    pub fn rocksdb_logger_destroy(logger: *mut rocksdb_logger_t);
    pub fn rocksdb_file_checksum_gen_crc32c_factory_create() -> *mut rocksdb_file_checksum_gen_factory_t;
    pub fn rocksdb_file_checksum_gen_factory_destroy(factory: *mut rocksdb_file_checksum_gen_factory_t);
    pub fn rocksdb_options_set_file_checksum_gen_factory(
        arg1: *mut rocksdb_options_t,
        arg2: *mut rocksdb_file_checksum_gen_factory_t,
    );
    pub fn rocksdb_options_checksum_handoff_file_types_clear(opt: *mut rocksdb_options_t);
    pub fn rocksdb_options_checksum_handoff_file_types_add(opt: *mut rocksdb_options_t, file_type: libc::c_int);
    pub fn rocksdb_options_checksum_handoff_file_types_remove(opt: *mut rocksdb_options_t, file_type: libc::c_int);
    pub fn rocksdb_options_checksum_handoff_file_types_contains(
        opt: *mut rocksdb_options_t,
        file_type: libc::c_int,
    ) -> libc::c_uchar;
    pub fn rocksdb_options_checksum_handoff_file_types_count(opt: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_calculate_sst_write_lifetime_hint_set_clear(opt: *mut rocksdb_options_t);
    pub fn rocksdb_options_calculate_sst_write_lifetime_hint_set_add(
        opt: *mut rocksdb_options_t,
        compaction_style: libc::c_int,
    );
    pub fn rocksdb_options_calculate_sst_write_lifetime_hint_set_remove(
        opt: *mut rocksdb_options_t,
        compaction_style: libc::c_int,
    );
    pub fn rocksdb_options_calculate_sst_write_lifetime_hint_set_contains(
        opt: *mut rocksdb_options_t,
        compaction_style: libc::c_int,
    ) -> libc::c_uchar;
    pub fn rocksdb_options_calculate_sst_write_lifetime_hint_set_count(opt: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_sst_partitioner_fixed_prefix_factory_create(
        prefix_len: usize,
    ) -> *mut rocksdb_sst_partitioner_factory_t;
    pub fn rocksdb_sst_partitioner_factory_destroy(factory: *mut rocksdb_sst_partitioner_factory_t);
    pub fn rocksdb_options_set_sst_partitioner_factory(
        arg1: *mut rocksdb_options_t,
        arg2: *mut rocksdb_sst_partitioner_factory_t,
    );
    pub fn rocksdb_table_properties_collector_factory_destroy(
        factory: *mut rocksdb_table_properties_collector_factory_t,
    );
    pub fn rocksdb_options_add_table_properties_collector_factory(
        arg1: *mut rocksdb_options_t,
        arg2: *mut rocksdb_table_properties_collector_factory_t,
    );
    pub fn rocksdb_options_set_write_buffer_size(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_write_buffer_size(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_db_write_buffer_size(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_db_write_buffer_size(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_max_open_files(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_max_open_files(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_max_file_opening_threads(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_max_file_opening_threads(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_max_total_wal_size(opt: *mut rocksdb_options_t, n: u64);
    pub fn rocksdb_options_get_max_total_wal_size(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_compression_options(
        arg1: *mut rocksdb_options_t,
        arg2: libc::c_int,
        arg3: libc::c_int,
        arg4: libc::c_int,
        arg5: libc::c_int,
    );
    pub fn rocksdb_options_set_compression_options_zstd_max_train_bytes(
        arg1: *mut rocksdb_options_t,
        arg2: libc::c_int,
    );
    pub fn rocksdb_options_get_compression_options_zstd_max_train_bytes(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_compression_options_use_zstd_dict_trainer(
        arg1: *mut rocksdb_options_t,
        arg2: libc::c_uchar,
    );
    pub fn rocksdb_options_get_compression_options_use_zstd_dict_trainer(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_compression_options_parallel_threads(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_compression_options_parallel_threads(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_compression_options_max_dict_buffer_bytes(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_compression_options_max_dict_buffer_bytes(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_bottommost_compression_options(
        arg1: *mut rocksdb_options_t,
        arg2: libc::c_int,
        arg3: libc::c_int,
        arg4: libc::c_int,
        arg5: libc::c_int,
        arg6: libc::c_uchar,
    );
    pub fn rocksdb_options_set_bottommost_compression_options_zstd_max_train_bytes(
        arg1: *mut rocksdb_options_t,
        arg2: libc::c_int,
        arg3: libc::c_uchar,
    );
    pub fn rocksdb_options_set_bottommost_compression_options_use_zstd_dict_trainer(
        arg1: *mut rocksdb_options_t,
        arg2: libc::c_uchar,
        arg3: libc::c_uchar,
    );
    pub fn rocksdb_options_get_bottommost_compression_options_use_zstd_dict_trainer(
        opt: *mut rocksdb_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_options_set_bottommost_compression_options_max_dict_buffer_bytes(
        arg1: *mut rocksdb_options_t,
        arg2: u64,
        arg3: libc::c_uchar,
    );
    pub fn rocksdb_options_set_prefix_extractor(arg1: *mut rocksdb_options_t, arg2: *mut rocksdb_slicetransform_t);
    pub fn rocksdb_options_set_num_levels(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_num_levels(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_level0_file_num_compaction_trigger(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_level0_file_num_compaction_trigger(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_level0_slowdown_writes_trigger(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_level0_slowdown_writes_trigger(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_level0_stop_writes_trigger(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_level0_stop_writes_trigger(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_target_file_size_base(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_target_file_size_base(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_target_file_size_multiplier(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_target_file_size_multiplier(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_max_bytes_for_level_base(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_max_bytes_for_level_base(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_level_compaction_dynamic_level_bytes(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_level_compaction_dynamic_level_bytes(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_max_bytes_for_level_multiplier(arg1: *mut rocksdb_options_t, arg2: f64);
    pub fn rocksdb_options_get_max_bytes_for_level_multiplier(arg1: *mut rocksdb_options_t) -> f64;
    pub fn rocksdb_options_set_max_bytes_for_level_multiplier_additional(
        arg1: *mut rocksdb_options_t,
        level_values: *mut libc::c_int,
        num_levels: usize,
    );
    pub fn rocksdb_options_enable_statistics(arg1: *mut rocksdb_options_t);
    pub fn rocksdb_options_set_ttl(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_ttl(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_periodic_compaction_seconds(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_periodic_compaction_seconds(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_memtable_op_scan_flush_trigger(arg1: *mut rocksdb_options_t, arg2: u32);
    pub fn rocksdb_options_get_memtable_op_scan_flush_trigger(arg1: *mut rocksdb_options_t) -> u32;
    pub fn rocksdb_options_set_memtable_avg_op_scan_flush_trigger(arg1: *mut rocksdb_options_t, arg2: u32);
    pub fn rocksdb_options_get_memtable_avg_op_scan_flush_trigger(arg1: *mut rocksdb_options_t) -> u32;
    pub fn rocksdb_options_set_min_tombstones_for_range_conversion(arg1: *mut rocksdb_options_t, arg2: u32);
    pub fn rocksdb_options_get_min_tombstones_for_range_conversion(arg1: *mut rocksdb_options_t) -> u32;
}
pub const rocksdb_statistics_level_disable_all: _bindgen_ty_7 = 0;
pub const rocksdb_statistics_level_except_tickers: _bindgen_ty_7 = 0;
pub const rocksdb_statistics_level_except_histogram_or_timers: _bindgen_ty_7 = 1;
pub const rocksdb_statistics_level_except_timers: _bindgen_ty_7 = 2;
pub const rocksdb_statistics_level_except_detailed_timers: _bindgen_ty_7 = 3;
pub const rocksdb_statistics_level_except_time_for_mutex: _bindgen_ty_7 = 4;
pub const rocksdb_statistics_level_all: _bindgen_ty_7 = 5;
pub type _bindgen_ty_7 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_options_set_statistics_level(arg1: *mut rocksdb_options_t, level: libc::c_int);
    pub fn rocksdb_options_get_statistics_level(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_skip_stats_update_on_db_open(opt: *mut rocksdb_options_t, val: libc::c_uchar);
    pub fn rocksdb_options_get_skip_stats_update_on_db_open(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_enable_blob_files(opt: *mut rocksdb_options_t, val: libc::c_uchar);
    pub fn rocksdb_options_get_enable_blob_files(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_min_blob_size(opt: *mut rocksdb_options_t, val: u64);
    pub fn rocksdb_options_get_min_blob_size(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_blob_file_size(opt: *mut rocksdb_options_t, val: u64);
    pub fn rocksdb_options_get_blob_file_size(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_blob_compression_type(opt: *mut rocksdb_options_t, val: libc::c_int);
    pub fn rocksdb_options_get_blob_compression_type(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_enable_blob_gc(opt: *mut rocksdb_options_t, val: libc::c_uchar);
    pub fn rocksdb_options_get_enable_blob_gc(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_blob_gc_age_cutoff(opt: *mut rocksdb_options_t, val: f64);
    pub fn rocksdb_options_get_blob_gc_age_cutoff(opt: *mut rocksdb_options_t) -> f64;
    pub fn rocksdb_options_set_blob_gc_force_threshold(opt: *mut rocksdb_options_t, val: f64);
    pub fn rocksdb_options_get_blob_gc_force_threshold(opt: *mut rocksdb_options_t) -> f64;
    pub fn rocksdb_options_set_read_triggered_compaction_threshold(opt: *mut rocksdb_options_t, val: f64);
    pub fn rocksdb_options_get_read_triggered_compaction_threshold(opt: *mut rocksdb_options_t) -> f64;
    pub fn rocksdb_options_set_max_compaction_trigger_wakeup_seconds(opt: *mut rocksdb_options_t, val: u64);
    pub fn rocksdb_options_get_max_compaction_trigger_wakeup_seconds(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_blob_compaction_readahead_size(opt: *mut rocksdb_options_t, val: u64);
    pub fn rocksdb_options_get_blob_compaction_readahead_size(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_blob_file_starting_level(opt: *mut rocksdb_options_t, val: libc::c_int);
    pub fn rocksdb_options_get_blob_file_starting_level(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_blob_cache(opt: *mut rocksdb_options_t, blob_cache: *mut rocksdb_cache_t);
}
pub const rocksdb_prepopulate_blob_disable: _bindgen_ty_8 = 0;
pub const rocksdb_prepopulate_blob_flush_only: _bindgen_ty_8 = 1;
pub type _bindgen_ty_8 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_options_set_prepopulate_blob_cache(opt: *mut rocksdb_options_t, val: libc::c_int);
    pub fn rocksdb_options_get_prepopulate_blob_cache(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_statistics_get_string(opt: *mut rocksdb_options_t) -> *mut libc::c_char;
    pub fn rocksdb_options_statistics_get_ticker_count(opt: *mut rocksdb_options_t, ticker_type: u32) -> u64;
    pub fn rocksdb_options_statistics_get_histogram_data(
        opt: *mut rocksdb_options_t,
        histogram_type: u32,
        data: *mut rocksdb_statistics_histogram_data_t,
    );
    pub fn rocksdb_options_set_max_write_buffer_number(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_max_write_buffer_number(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_min_write_buffer_number_to_merge(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_min_write_buffer_number_to_merge(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_max_write_buffer_size_to_maintain(arg1: *mut rocksdb_options_t, arg2: i64);
    pub fn rocksdb_options_get_max_write_buffer_size_to_maintain(arg1: *mut rocksdb_options_t) -> i64;
    pub fn rocksdb_options_set_enable_pipelined_write(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_enable_pipelined_write(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_unordered_write(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_unordered_write(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_max_subcompactions(arg1: *mut rocksdb_options_t, arg2: u32);
    pub fn rocksdb_options_get_max_subcompactions(arg1: *mut rocksdb_options_t) -> u32;
    pub fn rocksdb_options_set_max_background_jobs(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_max_background_jobs(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_max_background_compactions(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_max_background_compactions(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_max_background_flushes(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_max_background_flushes(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_max_log_file_size(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_max_log_file_size(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_log_file_time_to_roll(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_log_file_time_to_roll(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_keep_log_file_num(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_keep_log_file_num(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_recycle_log_file_num(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_recycle_log_file_num(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_soft_pending_compaction_bytes_limit(opt: *mut rocksdb_options_t, v: usize);
    pub fn rocksdb_options_get_soft_pending_compaction_bytes_limit(opt: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_hard_pending_compaction_bytes_limit(opt: *mut rocksdb_options_t, v: usize);
    pub fn rocksdb_options_get_hard_pending_compaction_bytes_limit(opt: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_max_manifest_file_size(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_max_manifest_file_size(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_table_cache_numshardbits(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_table_cache_numshardbits(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_arena_block_size(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_arena_block_size(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_use_fsync(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_use_fsync(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_db_log_dir(arg1: *mut rocksdb_options_t, arg2: *const libc::c_char);
    pub fn rocksdb_options_set_wal_dir(arg1: *mut rocksdb_options_t, arg2: *const libc::c_char);
    pub fn rocksdb_options_set_WAL_ttl_seconds(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_WAL_ttl_seconds(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_WAL_size_limit_MB(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_WAL_size_limit_MB(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_manifest_preallocation_size(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_manifest_preallocation_size(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_allow_mmap_reads(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_allow_mmap_reads(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_allow_mmap_writes(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_allow_mmap_writes(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_use_direct_reads(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_use_direct_reads(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_use_direct_io_for_flush_and_compaction(
        arg1: *mut rocksdb_options_t,
        arg2: libc::c_uchar,
    );
    pub fn rocksdb_options_get_use_direct_io_for_flush_and_compaction(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_is_fd_close_on_exec(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_is_fd_close_on_exec(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_stats_dump_period_sec(arg1: *mut rocksdb_options_t, arg2: libc::c_uint);
    pub fn rocksdb_options_get_stats_dump_period_sec(arg1: *mut rocksdb_options_t) -> libc::c_uint;
    pub fn rocksdb_options_set_stats_persist_period_sec(arg1: *mut rocksdb_options_t, arg2: libc::c_uint);
    pub fn rocksdb_options_get_stats_persist_period_sec(arg1: *mut rocksdb_options_t) -> libc::c_uint;
    pub fn rocksdb_options_set_advise_random_on_open(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_advise_random_on_open(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_use_adaptive_mutex(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_use_adaptive_mutex(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_bytes_per_sync(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_bytes_per_sync(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_wal_bytes_per_sync(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_wal_bytes_per_sync(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_writable_file_max_buffer_size(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_writable_file_max_buffer_size(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_allow_concurrent_memtable_write(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_allow_concurrent_memtable_write(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_enable_write_thread_adaptive_yield(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_enable_write_thread_adaptive_yield(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_max_sequential_skip_in_iterations(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_max_sequential_skip_in_iterations(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_disable_auto_compactions(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_disable_auto_compactions(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_optimize_filters_for_hits(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_optimize_filters_for_hits(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_delete_obsolete_files_period_micros(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_delete_obsolete_files_period_micros(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_prepare_for_bulk_load(arg1: *mut rocksdb_options_t);
    pub fn rocksdb_options_set_memtable_vector_rep(arg1: *mut rocksdb_options_t);
    pub fn rocksdb_options_set_memtable_prefix_bloom_size_ratio(arg1: *mut rocksdb_options_t, arg2: f64);
    pub fn rocksdb_options_get_memtable_prefix_bloom_size_ratio(arg1: *mut rocksdb_options_t) -> f64;
    pub fn rocksdb_options_set_max_compaction_bytes(arg1: *mut rocksdb_options_t, arg2: u64);
    pub fn rocksdb_options_get_max_compaction_bytes(arg1: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_hash_skip_list_rep(arg1: *mut rocksdb_options_t, arg2: usize, arg3: i32, arg4: i32);
    pub fn rocksdb_options_set_hash_link_list_rep(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_set_plain_table_factory(
        arg1: *mut rocksdb_options_t,
        arg2: u32,
        arg3: libc::c_int,
        arg4: f64,
        arg5: usize,
        arg6: usize,
        arg7: libc::c_char,
        arg8: libc::c_uchar,
        arg9: libc::c_uchar,
    );
    pub fn rocksdb_options_get_write_dbid_to_manifest(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_write_dbid_to_manifest(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_write_identity_file(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_write_identity_file(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_track_and_verify_wals_in_manifest(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_track_and_verify_wals_in_manifest(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_set_min_level_to_compress(opt: *mut rocksdb_options_t, level: libc::c_int);
    pub fn rocksdb_options_set_memtable_huge_page_size(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_memtable_huge_page_size(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_max_successive_merges(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_max_successive_merges(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_bloom_locality(arg1: *mut rocksdb_options_t, arg2: u32);
    pub fn rocksdb_options_get_bloom_locality(arg1: *mut rocksdb_options_t) -> u32;
    pub fn rocksdb_options_set_inplace_update_support(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_inplace_update_support(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_inplace_update_num_locks(arg1: *mut rocksdb_options_t, arg2: usize);
    pub fn rocksdb_options_get_inplace_update_num_locks(arg1: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_report_bg_io_stats(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_report_bg_io_stats(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_avoid_unnecessary_blocking_io(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_get_avoid_unnecessary_blocking_io(arg1: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_experimental_mempurge_threshold(arg1: *mut rocksdb_options_t, arg2: f64);
    pub fn rocksdb_options_get_experimental_mempurge_threshold(arg1: *mut rocksdb_options_t) -> f64;
}
pub const rocksdb_tolerate_corrupted_tail_records_recovery: _bindgen_ty_9 = 0;
pub const rocksdb_absolute_consistency_recovery: _bindgen_ty_9 = 1;
pub const rocksdb_point_in_time_recovery: _bindgen_ty_9 = 2;
pub const rocksdb_skip_any_corrupted_records_recovery: _bindgen_ty_9 = 3;
pub type _bindgen_ty_9 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_options_set_wal_recovery_mode(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_wal_recovery_mode(arg1: *mut rocksdb_options_t) -> libc::c_int;
}
pub const rocksdb_no_compression: _bindgen_ty_10 = 0;
pub const rocksdb_snappy_compression: _bindgen_ty_10 = 1;
pub const rocksdb_zlib_compression: _bindgen_ty_10 = 2;
pub const rocksdb_bz2_compression: _bindgen_ty_10 = 3;
pub const rocksdb_lz4_compression: _bindgen_ty_10 = 4;
pub const rocksdb_lz4hc_compression: _bindgen_ty_10 = 5;
pub const rocksdb_xpress_compression: _bindgen_ty_10 = 6;
pub const rocksdb_zstd_compression: _bindgen_ty_10 = 7;
pub type _bindgen_ty_10 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_options_set_compression(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_compression(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_bottommost_compression(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_bottommost_compression(arg1: *mut rocksdb_options_t) -> libc::c_int;
}
pub const rocksdb_level_compaction: _bindgen_ty_11 = 0;
pub const rocksdb_universal_compaction: _bindgen_ty_11 = 1;
pub const rocksdb_fifo_compaction: _bindgen_ty_11 = 2;
pub type _bindgen_ty_11 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_options_set_compaction_style(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_compaction_style(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_universal_compaction_options(
        arg1: *mut rocksdb_options_t,
        arg2: *mut rocksdb_universal_compaction_options_t,
    );
    pub fn rocksdb_options_set_fifo_compaction_options(
        opt: *mut rocksdb_options_t,
        fifo: *mut rocksdb_fifo_compaction_options_t,
    );
    pub fn rocksdb_options_set_ratelimiter(opt: *mut rocksdb_options_t, limiter: *mut rocksdb_ratelimiter_t);
    pub fn rocksdb_options_set_atomic_flush(opt: *mut rocksdb_options_t, arg1: libc::c_uchar);
    pub fn rocksdb_options_get_atomic_flush(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_row_cache(opt: *mut rocksdb_options_t, cache: *mut rocksdb_cache_t);
    pub fn rocksdb_options_add_compact_on_deletion_collector_factory(
        arg1: *mut rocksdb_options_t,
        window_size: usize,
        num_dels_trigger: usize,
    );
    pub fn rocksdb_options_add_compact_on_deletion_collector_factory_del_ratio(
        arg1: *mut rocksdb_options_t,
        window_size: usize,
        num_dels_trigger: usize,
        deletion_ratio: f64,
    );
    pub fn rocksdb_options_add_compact_on_deletion_collector_factory_min_file_size(
        arg1: *mut rocksdb_options_t,
        window_size: usize,
        num_dels_trigger: usize,
        deletion_ratio: f64,
        min_file_size: u64,
    );
    pub fn rocksdb_options_set_manual_wal_flush(opt: *mut rocksdb_options_t, arg1: libc::c_uchar);
    pub fn rocksdb_options_get_manual_wal_flush(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_wal_compression(opt: *mut rocksdb_options_t, arg1: libc::c_int);
    pub fn rocksdb_options_get_wal_compression(opt: *mut rocksdb_options_t) -> libc::c_int;
}
pub const rocksdb_k_by_compensated_size_compaction_pri: _bindgen_ty_12 = 0;
pub const rocksdb_k_oldest_largest_seq_first_compaction_pri: _bindgen_ty_12 = 1;
pub const rocksdb_k_oldest_smallest_seq_first_compaction_pri: _bindgen_ty_12 = 2;
pub const rocksdb_k_min_overlapping_ratio_compaction_pri: _bindgen_ty_12 = 3;
pub const rocksdb_k_round_robin_compaction_pri: _bindgen_ty_12 = 4;
pub type _bindgen_ty_12 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_options_set_compaction_pri(arg1: *mut rocksdb_options_t, arg2: libc::c_int);
    pub fn rocksdb_options_get_compaction_pri(arg1: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_ratelimiter_create(
        rate_bytes_per_sec: i64,
        refill_period_us: i64,
        fairness: i32,
    ) -> *mut rocksdb_ratelimiter_t;
    pub fn rocksdb_ratelimiter_create_auto_tuned(
        rate_bytes_per_sec: i64,
        refill_period_us: i64,
        fairness: i32,
    ) -> *mut rocksdb_ratelimiter_t;
    pub fn rocksdb_ratelimiter_create_with_mode(
        rate_bytes_per_sec: i64,
        refill_period_us: i64,
        fairness: i32,
        mode: libc::c_int,
        auto_tuned: bool,
    ) -> *mut rocksdb_ratelimiter_t;
    pub fn rocksdb_ratelimiter_destroy(arg1: *mut rocksdb_ratelimiter_t);
}
pub const rocksdb_uninitialized: _bindgen_ty_13 = 0;
pub const rocksdb_disable: _bindgen_ty_13 = 1;
pub const rocksdb_enable_count: _bindgen_ty_13 = 2;
pub const rocksdb_enable_time_except_for_mutex: _bindgen_ty_13 = 3;
pub const rocksdb_enable_time: _bindgen_ty_13 = 4;
pub const rocksdb_out_of_bounds: _bindgen_ty_13 = 5;
pub type _bindgen_ty_13 = libc::c_uint;
pub const rocksdb_user_key_comparison_count: _bindgen_ty_14 = 0;
pub const rocksdb_block_cache_hit_count: _bindgen_ty_14 = 1;
pub const rocksdb_block_read_count: _bindgen_ty_14 = 2;
pub const rocksdb_block_read_byte: _bindgen_ty_14 = 3;
pub const rocksdb_block_read_time: _bindgen_ty_14 = 4;
pub const rocksdb_block_checksum_time: _bindgen_ty_14 = 5;
pub const rocksdb_block_decompress_time: _bindgen_ty_14 = 6;
pub const rocksdb_get_read_bytes: _bindgen_ty_14 = 7;
pub const rocksdb_multiget_read_bytes: _bindgen_ty_14 = 8;
pub const rocksdb_iter_read_bytes: _bindgen_ty_14 = 9;
pub const rocksdb_internal_key_skipped_count: _bindgen_ty_14 = 10;
pub const rocksdb_internal_delete_skipped_count: _bindgen_ty_14 = 11;
pub const rocksdb_internal_recent_skipped_count: _bindgen_ty_14 = 12;
pub const rocksdb_internal_merge_count: _bindgen_ty_14 = 13;
pub const rocksdb_get_snapshot_time: _bindgen_ty_14 = 14;
pub const rocksdb_get_from_memtable_time: _bindgen_ty_14 = 15;
pub const rocksdb_get_from_memtable_count: _bindgen_ty_14 = 16;
pub const rocksdb_get_post_process_time: _bindgen_ty_14 = 17;
pub const rocksdb_get_from_output_files_time: _bindgen_ty_14 = 18;
pub const rocksdb_seek_on_memtable_time: _bindgen_ty_14 = 19;
pub const rocksdb_seek_on_memtable_count: _bindgen_ty_14 = 20;
pub const rocksdb_next_on_memtable_count: _bindgen_ty_14 = 21;
pub const rocksdb_prev_on_memtable_count: _bindgen_ty_14 = 22;
pub const rocksdb_seek_child_seek_time: _bindgen_ty_14 = 23;
pub const rocksdb_seek_child_seek_count: _bindgen_ty_14 = 24;
pub const rocksdb_seek_min_heap_time: _bindgen_ty_14 = 25;
pub const rocksdb_seek_max_heap_time: _bindgen_ty_14 = 26;
pub const rocksdb_seek_internal_seek_time: _bindgen_ty_14 = 27;
pub const rocksdb_find_next_user_entry_time: _bindgen_ty_14 = 28;
pub const rocksdb_write_wal_time: _bindgen_ty_14 = 29;
pub const rocksdb_write_memtable_time: _bindgen_ty_14 = 30;
pub const rocksdb_write_delay_time: _bindgen_ty_14 = 31;
pub const rocksdb_write_pre_and_post_process_time: _bindgen_ty_14 = 32;
pub const rocksdb_db_mutex_lock_nanos: _bindgen_ty_14 = 33;
pub const rocksdb_db_condition_wait_nanos: _bindgen_ty_14 = 34;
pub const rocksdb_merge_operator_time_nanos: _bindgen_ty_14 = 35;
pub const rocksdb_read_index_block_nanos: _bindgen_ty_14 = 36;
pub const rocksdb_read_filter_block_nanos: _bindgen_ty_14 = 37;
pub const rocksdb_new_table_block_iter_nanos: _bindgen_ty_14 = 38;
pub const rocksdb_new_table_iterator_nanos: _bindgen_ty_14 = 39;
pub const rocksdb_block_seek_nanos: _bindgen_ty_14 = 40;
pub const rocksdb_find_table_nanos: _bindgen_ty_14 = 41;
pub const rocksdb_bloom_memtable_hit_count: _bindgen_ty_14 = 42;
pub const rocksdb_bloom_memtable_miss_count: _bindgen_ty_14 = 43;
pub const rocksdb_bloom_sst_hit_count: _bindgen_ty_14 = 44;
pub const rocksdb_bloom_sst_miss_count: _bindgen_ty_14 = 45;
pub const rocksdb_key_lock_wait_time: _bindgen_ty_14 = 46;
pub const rocksdb_key_lock_wait_count: _bindgen_ty_14 = 47;
pub const rocksdb_env_new_sequential_file_nanos: _bindgen_ty_14 = 48;
pub const rocksdb_env_new_random_access_file_nanos: _bindgen_ty_14 = 49;
pub const rocksdb_env_new_writable_file_nanos: _bindgen_ty_14 = 50;
pub const rocksdb_env_reuse_writable_file_nanos: _bindgen_ty_14 = 51;
pub const rocksdb_env_new_random_rw_file_nanos: _bindgen_ty_14 = 52;
pub const rocksdb_env_new_directory_nanos: _bindgen_ty_14 = 53;
pub const rocksdb_env_file_exists_nanos: _bindgen_ty_14 = 54;
pub const rocksdb_env_get_children_nanos: _bindgen_ty_14 = 55;
pub const rocksdb_env_get_children_file_attributes_nanos: _bindgen_ty_14 = 56;
pub const rocksdb_env_delete_file_nanos: _bindgen_ty_14 = 57;
pub const rocksdb_env_create_dir_nanos: _bindgen_ty_14 = 58;
pub const rocksdb_env_create_dir_if_missing_nanos: _bindgen_ty_14 = 59;
pub const rocksdb_env_delete_dir_nanos: _bindgen_ty_14 = 60;
pub const rocksdb_env_get_file_size_nanos: _bindgen_ty_14 = 61;
pub const rocksdb_env_get_file_modification_time_nanos: _bindgen_ty_14 = 62;
pub const rocksdb_env_rename_file_nanos: _bindgen_ty_14 = 63;
pub const rocksdb_env_link_file_nanos: _bindgen_ty_14 = 64;
pub const rocksdb_env_lock_file_nanos: _bindgen_ty_14 = 65;
pub const rocksdb_env_unlock_file_nanos: _bindgen_ty_14 = 66;
pub const rocksdb_env_new_logger_nanos: _bindgen_ty_14 = 67;
pub const rocksdb_number_async_seek: _bindgen_ty_14 = 68;
pub const rocksdb_blob_cache_hit_count: _bindgen_ty_14 = 69;
pub const rocksdb_blob_read_count: _bindgen_ty_14 = 70;
pub const rocksdb_blob_read_byte: _bindgen_ty_14 = 71;
pub const rocksdb_blob_read_time: _bindgen_ty_14 = 72;
pub const rocksdb_blob_checksum_time: _bindgen_ty_14 = 73;
pub const rocksdb_blob_decompress_time: _bindgen_ty_14 = 74;
pub const rocksdb_internal_range_del_reseek_count: _bindgen_ty_14 = 75;
pub const rocksdb_block_read_cpu_time: _bindgen_ty_14 = 76;
pub const rocksdb_internal_merge_point_lookup_count: _bindgen_ty_14 = 77;
pub const rocksdb_data_block_read_byte: _bindgen_ty_14 = 78;
pub const rocksdb_index_block_read_byte: _bindgen_ty_14 = 79;
pub const rocksdb_filter_block_read_byte: _bindgen_ty_14 = 80;
pub const rocksdb_compression_dict_block_read_byte: _bindgen_ty_14 = 81;
pub const rocksdb_metadata_block_read_byte: _bindgen_ty_14 = 82;
pub const rocksdb_blob_cache_read_byte: _bindgen_ty_14 = 83;
pub const rocksdb_total_metric_count: _bindgen_ty_14 = 86;
pub type _bindgen_ty_14 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_set_perf_level(arg1: libc::c_int);
    pub fn rocksdb_perfcontext_create() -> *mut rocksdb_perfcontext_t;
    pub fn rocksdb_perfcontext_reset(context: *mut rocksdb_perfcontext_t);
    pub fn rocksdb_perfcontext_report(
        context: *mut rocksdb_perfcontext_t,
        exclude_zero_counters: libc::c_uchar,
    ) -> *mut libc::c_char;
    pub fn rocksdb_perfcontext_metric(context: *mut rocksdb_perfcontext_t, metric: libc::c_int) -> u64;
    pub fn rocksdb_perfcontext_destroy(context: *mut rocksdb_perfcontext_t);
    pub fn rocksdb_compactionfilter_create(
        state: *mut libc::c_void,
        destructor: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        filter: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                level: libc::c_int,
                key: *const libc::c_char,
                key_length: usize,
                existing_value: *const libc::c_char,
                value_length: usize,
                new_value: *mut *mut libc::c_char,
                new_value_length: *mut usize,
                value_changed: *mut libc::c_uchar,
            ) -> libc::c_uchar,
        >,
        name: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void) -> *const libc::c_char>,
    ) -> *mut rocksdb_compactionfilter_t;
    pub fn rocksdb_compactionfilter_set_ignore_snapshots(arg1: *mut rocksdb_compactionfilter_t, arg2: libc::c_uchar);
    pub fn rocksdb_compactionfilter_destroy(arg1: *mut rocksdb_compactionfilter_t);
}
pub const rocksdb_wal_filter_continue_processing: _bindgen_ty_15 = 0;
pub const rocksdb_wal_filter_ignore_current_record: _bindgen_ty_15 = 1;
pub const rocksdb_wal_filter_stop_replay: _bindgen_ty_15 = 2;
pub const rocksdb_wal_filter_corrupted_record: _bindgen_ty_15 = 3;
pub type _bindgen_ty_15 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_walfilter_create(
        state: *mut libc::c_void,
        destructor: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        column_family_log_number_map: rocksdb_walfilter_column_family_log_number_map_cb,
        log_record_found: rocksdb_walfilter_log_record_found_cb,
        name: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void) -> *const libc::c_char>,
    ) -> *mut rocksdb_walfilter_t;
    pub fn rocksdb_walfilter_destroy(arg1: *mut rocksdb_walfilter_t);
    pub fn rocksdb_compactionfiltercontext_is_full_compaction(
        context: *mut rocksdb_compactionfiltercontext_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_compactionfiltercontext_is_manual_compaction(
        context: *mut rocksdb_compactionfiltercontext_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_compactionfilterfactory_create(
        state: *mut libc::c_void,
        destructor: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        create_compaction_filter: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                context: *mut rocksdb_compactionfiltercontext_t,
            ) -> *mut rocksdb_compactionfilter_t,
        >,
        name: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void) -> *const libc::c_char>,
    ) -> *mut rocksdb_compactionfilterfactory_t;
    pub fn rocksdb_compactionfilterfactory_destroy(arg1: *mut rocksdb_compactionfilterfactory_t);
    pub fn rocksdb_comparator_create(
        state: *mut libc::c_void,
        destructor: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        compare: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                a: *const libc::c_char,
                alen: usize,
                b: *const libc::c_char,
                blen: usize,
            ) -> libc::c_int,
        >,
        name: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void) -> *const libc::c_char>,
    ) -> *mut rocksdb_comparator_t;
    pub fn rocksdb_comparator_destroy(arg1: *mut rocksdb_comparator_t);
    pub fn rocksdb_comparator_with_ts_create(
        state: *mut libc::c_void,
        destructor: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        compare: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                a: *const libc::c_char,
                alen: usize,
                b: *const libc::c_char,
                blen: usize,
            ) -> libc::c_int,
        >,
        compare_ts: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                a_ts: *const libc::c_char,
                a_tslen: usize,
                b_ts: *const libc::c_char,
                b_tslen: usize,
            ) -> libc::c_int,
        >,
        compare_without_ts: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                a: *const libc::c_char,
                alen: usize,
                a_has_ts: libc::c_uchar,
                b: *const libc::c_char,
                blen: usize,
                b_has_ts: libc::c_uchar,
            ) -> libc::c_int,
        >,
        name: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void) -> *const libc::c_char>,
        timestamp_size: usize,
    ) -> *mut rocksdb_comparator_t;
    pub fn rocksdb_filterpolicy_destroy(arg1: *mut rocksdb_filterpolicy_t);
    pub fn rocksdb_filterpolicy_create_bloom(bits_per_key: f64) -> *mut rocksdb_filterpolicy_t;
    pub fn rocksdb_filterpolicy_create_bloom_full(bits_per_key: f64) -> *mut rocksdb_filterpolicy_t;
    pub fn rocksdb_filterpolicy_create_ribbon(bloom_equivalent_bits_per_key: f64) -> *mut rocksdb_filterpolicy_t;
    pub fn rocksdb_filterpolicy_create_ribbon_hybrid(
        bloom_equivalent_bits_per_key: f64,
        bloom_before_level: libc::c_int,
    ) -> *mut rocksdb_filterpolicy_t;
    pub fn rocksdb_mergeoperator_create(
        state: *mut libc::c_void,
        destructor: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        full_merge: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                key: *const libc::c_char,
                key_length: usize,
                existing_value: *const libc::c_char,
                existing_value_length: usize,
                operands_list: *const *const libc::c_char,
                operands_list_length: *const usize,
                num_operands: libc::c_int,
                success: *mut libc::c_uchar,
                new_value_length: *mut usize,
            ) -> *mut libc::c_char,
        >,
        partial_merge: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                key: *const libc::c_char,
                key_length: usize,
                operands_list: *const *const libc::c_char,
                operands_list_length: *const usize,
                num_operands: libc::c_int,
                success: *mut libc::c_uchar,
                new_value_length: *mut usize,
            ) -> *mut libc::c_char,
        >,
        delete_value: ::std::option::Option<
            unsafe extern "C" fn(arg1: *mut libc::c_void, value: *const libc::c_char, value_length: usize),
        >,
        name: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void) -> *const libc::c_char>,
    ) -> *mut rocksdb_mergeoperator_t;
    pub fn rocksdb_mergeoperator_destroy(arg1: *mut rocksdb_mergeoperator_t);
    pub fn rocksdb_readoptions_create() -> *mut rocksdb_readoptions_t;
    pub fn rocksdb_readoptions_destroy(arg1: *mut rocksdb_readoptions_t);
    pub fn rocksdb_readoptions_set_deadline(opt: *mut rocksdb_readoptions_t, microseconds: u64);
    pub fn rocksdb_readoptions_get_deadline(opt: *mut rocksdb_readoptions_t) -> u64;
    pub fn rocksdb_readoptions_set_io_timeout(opt: *mut rocksdb_readoptions_t, microseconds: u64);
    pub fn rocksdb_readoptions_get_io_timeout(opt: *mut rocksdb_readoptions_t) -> u64;
    pub fn rocksdb_readoptions_set_read_tier(opt: *mut rocksdb_readoptions_t, v: libc::c_int);
    pub fn rocksdb_readoptions_get_read_tier(opt: *mut rocksdb_readoptions_t) -> libc::c_int;
    pub fn rocksdb_readoptions_set_rate_limiter_priority(opt: *mut rocksdb_readoptions_t, v: libc::c_int);
    pub fn rocksdb_readoptions_get_rate_limiter_priority(opt: *mut rocksdb_readoptions_t) -> libc::c_int;
    pub fn rocksdb_readoptions_set_value_size_soft_limit(opt: *mut rocksdb_readoptions_t, v: u64);
    pub fn rocksdb_readoptions_get_value_size_soft_limit(opt: *mut rocksdb_readoptions_t) -> u64;
    pub fn rocksdb_readoptions_set_verify_checksums(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_verify_checksums(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_fill_cache(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_fill_cache(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_ignore_range_deletions(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_ignore_range_deletions(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_async_io(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_async_io(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_optimize_multiget_for_io(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_optimize_multiget_for_io(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_readahead_size(opt: *mut rocksdb_readoptions_t, v: usize);
    pub fn rocksdb_readoptions_get_readahead_size(opt: *mut rocksdb_readoptions_t) -> usize;
    pub fn rocksdb_readoptions_set_max_skippable_internal_keys(opt: *mut rocksdb_readoptions_t, v: u64);
    pub fn rocksdb_readoptions_get_max_skippable_internal_keys(opt: *mut rocksdb_readoptions_t) -> u64;
    pub fn rocksdb_readoptions_set_tailing(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_tailing(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_total_order_seek(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_total_order_seek(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_auto_prefix_mode(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_auto_prefix_mode(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_prefix_same_as_start(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_prefix_same_as_start(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_pin_data(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_pin_data(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_adaptive_readahead(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_adaptive_readahead(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_background_purge_on_iterator_cleanup(
        opt: *mut rocksdb_readoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_readoptions_get_background_purge_on_iterator_cleanup(
        opt: *mut rocksdb_readoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_auto_readahead_size(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_auto_readahead_size(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_allow_unprepared_value(opt: *mut rocksdb_readoptions_t, v: libc::c_uchar);
    pub fn rocksdb_readoptions_get_allow_unprepared_value(opt: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_auto_refresh_iterator_with_snapshot(
        opt: *mut rocksdb_readoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_readoptions_get_auto_refresh_iterator_with_snapshot(
        opt: *mut rocksdb_readoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_io_activity(opt: *mut rocksdb_readoptions_t, v: libc::c_int);
    pub fn rocksdb_readoptions_get_io_activity(opt: *mut rocksdb_readoptions_t) -> libc::c_int;
    pub fn rocksdb_readoptions_set_snapshot(arg1: *mut rocksdb_readoptions_t, arg2: *const rocksdb_snapshot_t);
    pub fn rocksdb_readoptions_set_iterate_upper_bound(
        arg1: *mut rocksdb_readoptions_t,
        key: *const libc::c_char,
        keylen: usize,
    );
    pub fn rocksdb_readoptions_set_iterate_lower_bound(
        arg1: *mut rocksdb_readoptions_t,
        key: *const libc::c_char,
        keylen: usize,
    );
    pub fn rocksdb_readoptions_set_timestamp(arg1: *mut rocksdb_readoptions_t, ts: *const libc::c_char, tslen: usize);
    pub fn rocksdb_readoptions_set_iter_start_ts(
        arg1: *mut rocksdb_readoptions_t,
        ts: *const libc::c_char,
        tslen: usize,
    );
    pub fn rocksdb_readoptions_set_merge_operand_count_threshold(arg1: *mut rocksdb_readoptions_t, threshold: usize);
    pub fn rocksdb_readoptions_clear_merge_operand_count_threshold(arg1: *mut rocksdb_readoptions_t);
    pub fn rocksdb_readoptions_has_merge_operand_count_threshold(arg1: *mut rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_get_merge_operand_count_threshold(arg1: *mut rocksdb_readoptions_t) -> usize;
    pub fn rocksdb_readoptions_set_request_id(
        arg1: *mut rocksdb_readoptions_t,
        request_id: *const libc::c_char,
        request_id_len: usize,
    );
    pub fn rocksdb_readoptions_clear_request_id(arg1: *mut rocksdb_readoptions_t);
    pub fn rocksdb_readoptions_get_request_id(
        arg1: *mut rocksdb_readoptions_t,
        request_id_len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_readoptions_set_table_filter(
        arg1: *mut rocksdb_readoptions_t,
        state: *mut libc::c_void,
        destructor: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        table_filter: rocksdb_readoptions_table_filter_cb,
    );
    pub fn rocksdb_readoptions_clear_table_filter(arg1: *mut rocksdb_readoptions_t);
    pub fn rocksdb_readoptions_has_table_filter(arg1: *const rocksdb_readoptions_t) -> libc::c_uchar;
    pub fn rocksdb_readoptions_set_table_index_factory_from_string(
        arg1: *mut rocksdb_readoptions_t,
        value: *const libc::c_char,
        value_len: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_readoptions_clear_table_index_factory(arg1: *mut rocksdb_readoptions_t);
    pub fn rocksdb_readoptions_get_table_index_factory_name(
        arg1: *const rocksdb_readoptions_t,
        name_len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_writeoptions_create() -> *mut rocksdb_writeoptions_t;
    pub fn rocksdb_writeoptions_destroy(arg1: *mut rocksdb_writeoptions_t);
    pub fn rocksdb_compaction_options_create() -> *mut rocksdb_compaction_options_t;
    pub fn rocksdb_compaction_options_destroy(arg1: *mut rocksdb_compaction_options_t);
    pub fn rocksdb_compaction_options_canceled_create() -> *mut libc::c_uchar;
    pub fn rocksdb_compaction_options_canceled_destroy(canceled: *mut libc::c_uchar);
    pub fn rocksdb_compaction_options_canceled_set(canceled: *mut libc::c_uchar, value: libc::c_uchar);
    pub fn rocksdb_compaction_options_set_canceled(
        options: *mut rocksdb_compaction_options_t,
        canceled: *mut libc::c_uchar,
    );
    pub fn rocksdb_compactoptions_create() -> *mut rocksdb_compactoptions_t;
    pub fn rocksdb_compactoptions_destroy(arg1: *mut rocksdb_compactoptions_t);
    pub fn rocksdb_compactoptions_set_exclusive_manual_compaction(
        arg1: *mut rocksdb_compactoptions_t,
        arg2: libc::c_uchar,
    );
    pub fn rocksdb_compactoptions_get_exclusive_manual_compaction(arg1: *mut rocksdb_compactoptions_t)
    -> libc::c_uchar;
    pub fn rocksdb_compactoptions_set_bottommost_level_compaction(
        arg1: *mut rocksdb_compactoptions_t,
        arg2: libc::c_uchar,
    );
    pub fn rocksdb_compactoptions_get_bottommost_level_compaction(arg1: *mut rocksdb_compactoptions_t)
    -> libc::c_uchar;
    pub fn rocksdb_compactoptions_set_change_level(arg1: *mut rocksdb_compactoptions_t, arg2: libc::c_uchar);
    pub fn rocksdb_compactoptions_get_change_level(arg1: *mut rocksdb_compactoptions_t) -> libc::c_uchar;
    pub fn rocksdb_compactoptions_set_target_level(arg1: *mut rocksdb_compactoptions_t, arg2: libc::c_int);
    pub fn rocksdb_compactoptions_get_target_level(arg1: *mut rocksdb_compactoptions_t) -> libc::c_int;
    pub fn rocksdb_compactoptions_set_target_path_id(arg1: *mut rocksdb_compactoptions_t, arg2: libc::c_int);
    pub fn rocksdb_compactoptions_get_target_path_id(arg1: *mut rocksdb_compactoptions_t) -> libc::c_int;
    pub fn rocksdb_compactoptions_set_allow_write_stall(arg1: *mut rocksdb_compactoptions_t, arg2: libc::c_uchar);
    pub fn rocksdb_compactoptions_get_allow_write_stall(arg1: *mut rocksdb_compactoptions_t) -> libc::c_uchar;
    pub fn rocksdb_compactoptions_set_max_subcompactions(arg1: *mut rocksdb_compactoptions_t, arg2: libc::c_int);
    pub fn rocksdb_compactoptions_get_max_subcompactions(arg1: *mut rocksdb_compactoptions_t) -> libc::c_int;
    pub fn rocksdb_compactoptions_set_full_history_ts_low(
        arg1: *mut rocksdb_compactoptions_t,
        ts: *mut libc::c_char,
        tslen: usize,
    );
    pub fn rocksdb_flushoptions_create() -> *mut rocksdb_flushoptions_t;
    pub fn rocksdb_flushoptions_destroy(arg1: *mut rocksdb_flushoptions_t);
    pub fn rocksdb_flushwaloptions_create() -> *mut rocksdb_flushwaloptions_t;
    pub fn rocksdb_flushwaloptions_destroy(options: *mut rocksdb_flushwaloptions_t);
    pub fn rocksdb_flush_wal_with_options(
        db: *mut rocksdb_t,
        options: *const rocksdb_flushwaloptions_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_jemalloc_nodump_allocator_create(errptr: *mut *mut libc::c_char) -> *mut rocksdb_memory_allocator_t;
    pub fn rocksdb_memory_allocator_destroy(arg1: *mut rocksdb_memory_allocator_t);
    pub fn rocksdb_lru_cache_options_create() -> *mut rocksdb_lru_cache_options_t;
    pub fn rocksdb_lru_cache_options_destroy(arg1: *mut rocksdb_lru_cache_options_t);
    pub fn rocksdb_lru_cache_options_set_capacity(arg1: *mut rocksdb_lru_cache_options_t, arg2: usize);
    pub fn rocksdb_lru_cache_options_set_num_shard_bits(arg1: *mut rocksdb_lru_cache_options_t, arg2: libc::c_int);
    pub fn rocksdb_lru_cache_options_set_memory_allocator(
        arg1: *mut rocksdb_lru_cache_options_t,
        arg2: *mut rocksdb_memory_allocator_t,
    );
    pub fn rocksdb_cache_create_lru(capacity: usize) -> *mut rocksdb_cache_t;
    pub fn rocksdb_cache_create_lru_with_strict_capacity_limit(capacity: usize) -> *mut rocksdb_cache_t;
    pub fn rocksdb_cache_create_lru_opts(arg1: *const rocksdb_lru_cache_options_t) -> *mut rocksdb_cache_t;
    pub fn rocksdb_cache_destroy(cache: *mut rocksdb_cache_t);
    pub fn rocksdb_cache_disown_data(cache: *mut rocksdb_cache_t);
    pub fn rocksdb_cache_set_capacity(cache: *mut rocksdb_cache_t, capacity: usize);
    pub fn rocksdb_cache_get_capacity(cache: *const rocksdb_cache_t) -> usize;
    pub fn rocksdb_cache_get_usage(cache: *const rocksdb_cache_t) -> usize;
    pub fn rocksdb_cache_get_pinned_usage(cache: *const rocksdb_cache_t) -> usize;
    pub fn rocksdb_cache_get_table_address_count(cache: *const rocksdb_cache_t) -> usize;
    pub fn rocksdb_cache_get_occupancy_count(cache: *const rocksdb_cache_t) -> usize;
    pub fn rocksdb_write_buffer_manager_create(
        buffer_size: usize,
        allow_stall: bool,
    ) -> *mut rocksdb_write_buffer_manager_t;
    pub fn rocksdb_write_buffer_manager_create_with_cache(
        buffer_size: usize,
        cache: *const rocksdb_cache_t,
        allow_stall: bool,
    ) -> *mut rocksdb_write_buffer_manager_t;
    pub fn rocksdb_write_buffer_manager_destroy(wbm: *mut rocksdb_write_buffer_manager_t);
    pub fn rocksdb_write_buffer_manager_enabled(wbm: *mut rocksdb_write_buffer_manager_t) -> bool;
    pub fn rocksdb_write_buffer_manager_cost_to_cache(wbm: *mut rocksdb_write_buffer_manager_t) -> bool;
    pub fn rocksdb_write_buffer_manager_memory_usage(wbm: *mut rocksdb_write_buffer_manager_t) -> usize;
    pub fn rocksdb_write_buffer_manager_mutable_memtable_memory_usage(
        wbm: *mut rocksdb_write_buffer_manager_t,
    ) -> usize;
    pub fn rocksdb_write_buffer_manager_dummy_entries_in_cache_usage(wbm: *mut rocksdb_write_buffer_manager_t)
    -> usize;
    pub fn rocksdb_write_buffer_manager_buffer_size(wbm: *mut rocksdb_write_buffer_manager_t) -> usize;
    pub fn rocksdb_write_buffer_manager_set_buffer_size(wbm: *mut rocksdb_write_buffer_manager_t, new_size: usize);
    pub fn rocksdb_write_buffer_manager_set_allow_stall(
        wbm: *mut rocksdb_write_buffer_manager_t,
        new_allow_stall: bool,
    );
    pub fn rocksdb_sst_file_manager_create(env: *mut rocksdb_env_t) -> *mut rocksdb_sst_file_manager_t;
    pub fn rocksdb_sst_file_manager_destroy(sfm: *mut rocksdb_sst_file_manager_t);
    pub fn rocksdb_sst_file_manager_set_max_allowed_space_usage(
        sfm: *mut rocksdb_sst_file_manager_t,
        max_allowed_space: u64,
    );
    pub fn rocksdb_sst_file_manager_set_compaction_buffer_size(
        sfm: *mut rocksdb_sst_file_manager_t,
        compaction_buffer_size: u64,
    );
    pub fn rocksdb_sst_file_manager_is_max_allowed_space_reached(sfm: *mut rocksdb_sst_file_manager_t) -> bool;
    pub fn rocksdb_sst_file_manager_is_max_allowed_space_reached_including_compactions(
        sfm: *mut rocksdb_sst_file_manager_t,
    ) -> bool;
    pub fn rocksdb_sst_file_manager_get_total_size(sfm: *mut rocksdb_sst_file_manager_t) -> u64;
    pub fn rocksdb_sst_file_manager_get_delete_rate_bytes_per_second(sfm: *mut rocksdb_sst_file_manager_t) -> i64;
    pub fn rocksdb_sst_file_manager_set_delete_rate_bytes_per_second(
        sfm: *mut rocksdb_sst_file_manager_t,
        delete_rate: i64,
    );
    pub fn rocksdb_sst_file_manager_get_max_trash_db_ratio(sfm: *mut rocksdb_sst_file_manager_t) -> f64;
    pub fn rocksdb_sst_file_manager_set_max_trash_db_ratio(sfm: *mut rocksdb_sst_file_manager_t, ratio: f64);
    pub fn rocksdb_sst_file_manager_get_total_trash_size(sfm: *mut rocksdb_sst_file_manager_t) -> u64;
    pub fn rocksdb_hyper_clock_cache_options_create(
        capacity: usize,
        estimated_entry_charge: usize,
    ) -> *mut rocksdb_hyper_clock_cache_options_t;
    pub fn rocksdb_hyper_clock_cache_options_destroy(arg1: *mut rocksdb_hyper_clock_cache_options_t);
    pub fn rocksdb_hyper_clock_cache_options_set_capacity(arg1: *mut rocksdb_hyper_clock_cache_options_t, arg2: usize);
    pub fn rocksdb_hyper_clock_cache_options_set_estimated_entry_charge(
        arg1: *mut rocksdb_hyper_clock_cache_options_t,
        arg2: usize,
    );
    pub fn rocksdb_hyper_clock_cache_options_set_num_shard_bits(
        arg1: *mut rocksdb_hyper_clock_cache_options_t,
        arg2: libc::c_int,
    );
    pub fn rocksdb_hyper_clock_cache_options_set_memory_allocator(
        arg1: *mut rocksdb_hyper_clock_cache_options_t,
        arg2: *mut rocksdb_memory_allocator_t,
    );
    pub fn rocksdb_cache_create_hyper_clock(capacity: usize, estimated_entry_charge: usize) -> *mut rocksdb_cache_t;
    pub fn rocksdb_cache_create_hyper_clock_opts(
        arg1: *const rocksdb_hyper_clock_cache_options_t,
    ) -> *mut rocksdb_cache_t;
    pub fn rocksdb_dbpath_create(path: *const libc::c_char, target_size: u64) -> *mut rocksdb_dbpath_t;
    pub fn rocksdb_dbpath_destroy(arg1: *mut rocksdb_dbpath_t);
    pub fn rocksdb_create_default_env() -> *mut rocksdb_env_t;
    pub fn rocksdb_create_mem_env() -> *mut rocksdb_env_t;
    pub fn rocksdb_env_set_background_threads(env: *mut rocksdb_env_t, n: libc::c_int);
    pub fn rocksdb_env_get_background_threads(env: *mut rocksdb_env_t) -> libc::c_int;
    pub fn rocksdb_env_set_high_priority_background_threads(env: *mut rocksdb_env_t, n: libc::c_int);
    pub fn rocksdb_env_get_high_priority_background_threads(env: *mut rocksdb_env_t) -> libc::c_int;
    pub fn rocksdb_env_set_low_priority_background_threads(env: *mut rocksdb_env_t, n: libc::c_int);
    pub fn rocksdb_env_get_low_priority_background_threads(env: *mut rocksdb_env_t) -> libc::c_int;
    pub fn rocksdb_env_set_bottom_priority_background_threads(env: *mut rocksdb_env_t, n: libc::c_int);
    pub fn rocksdb_env_get_bottom_priority_background_threads(env: *mut rocksdb_env_t) -> libc::c_int;
    pub fn rocksdb_env_join_all_threads(env: *mut rocksdb_env_t);
    pub fn rocksdb_env_lower_thread_pool_io_priority(env: *mut rocksdb_env_t);
    pub fn rocksdb_env_lower_high_priority_thread_pool_io_priority(env: *mut rocksdb_env_t);
    pub fn rocksdb_env_lower_thread_pool_cpu_priority(env: *mut rocksdb_env_t);
    pub fn rocksdb_env_lower_high_priority_thread_pool_cpu_priority(env: *mut rocksdb_env_t);
    pub fn rocksdb_env_destroy(arg1: *mut rocksdb_env_t);
    pub fn rocksdb_envoptions_create() -> *mut rocksdb_envoptions_t;
    pub fn rocksdb_envoptions_destroy(opt: *mut rocksdb_envoptions_t);
    pub fn rocksdb_envoptions_set_rate_limiter(
        opt: *mut rocksdb_envoptions_t,
        rate_limiter: *mut rocksdb_ratelimiter_t,
    );
    pub fn rocksdb_create_dir_if_missing(
        env: *mut rocksdb_env_t,
        path: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_trace_options_create() -> *mut rocksdb_trace_options_t;
    pub fn rocksdb_trace_options_destroy(options: *mut rocksdb_trace_options_t);
    pub fn rocksdb_trace_reader_create(
        env: *mut rocksdb_env_t,
        env_options: *const rocksdb_envoptions_t,
        trace_path: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_trace_reader_t;
    pub fn rocksdb_trace_reader_read(
        reader: *mut rocksdb_trace_reader_t,
        size: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_trace_reader_reset(reader: *mut rocksdb_trace_reader_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_trace_reader_close(reader: *mut rocksdb_trace_reader_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_trace_reader_destroy(reader: *mut rocksdb_trace_reader_t);
    pub fn rocksdb_replay_options_create() -> *mut rocksdb_replay_options_t;
    pub fn rocksdb_replay_options_destroy(options: *mut rocksdb_replay_options_t);
    pub fn rocksdb_replay_options_set_num_threads(options: *mut rocksdb_replay_options_t, num_threads: u32);
    pub fn rocksdb_replay_options_get_num_threads(options: *mut rocksdb_replay_options_t) -> u32;
    pub fn rocksdb_replay_options_set_fast_forward(options: *mut rocksdb_replay_options_t, fast_forward: f64);
    pub fn rocksdb_replay_options_get_fast_forward(options: *mut rocksdb_replay_options_t) -> f64;
    pub fn rocksdb_new_default_replayer(
        db: *mut rocksdb_t,
        column_families: *mut *mut rocksdb_column_family_handle_t,
        num_column_families: usize,
        env: *mut rocksdb_env_t,
        env_options: *const rocksdb_envoptions_t,
        trace_path: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_replayer_t;
    pub fn rocksdb_replayer_prepare(replayer: *mut rocksdb_replayer_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_replayer_get_header_timestamp(replayer: *const rocksdb_replayer_t) -> u64;
    pub fn rocksdb_replayer_replay(
        replayer: *mut rocksdb_replayer_t,
        options: *const rocksdb_replay_options_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_replayer_destroy(replayer: *mut rocksdb_replayer_t);
}
pub const rocksdb_trace_filter_none: _bindgen_ty_16 = 0;
pub const rocksdb_trace_filter_get: _bindgen_ty_16 = 1;
pub const rocksdb_trace_filter_write: _bindgen_ty_16 = 2;
pub const rocksdb_trace_filter_iterator_seek: _bindgen_ty_16 = 4;
pub const rocksdb_trace_filter_iterator_seek_for_prev: _bindgen_ty_16 = 8;
pub const rocksdb_trace_filter_multi_get: _bindgen_ty_16 = 16;
pub type _bindgen_ty_16 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_block_cache_trace_options_create() -> *mut rocksdb_block_cache_trace_options_t;
    pub fn rocksdb_block_cache_trace_options_destroy(options: *mut rocksdb_block_cache_trace_options_t);
    pub fn rocksdb_block_cache_trace_writer_options_create() -> *mut rocksdb_block_cache_trace_writer_options_t;
    pub fn rocksdb_block_cache_trace_writer_options_destroy(options: *mut rocksdb_block_cache_trace_writer_options_t);
    pub fn rocksdb_start_trace(
        db: *mut rocksdb_t,
        env: *mut rocksdb_env_t,
        env_options: *const rocksdb_envoptions_t,
        options: *const rocksdb_trace_options_t,
        trace_path: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_end_trace(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_start_io_trace(
        db: *mut rocksdb_t,
        env: *mut rocksdb_env_t,
        env_options: *const rocksdb_envoptions_t,
        options: *const rocksdb_trace_options_t,
        trace_path: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_end_io_trace(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_start_block_cache_trace(
        db: *mut rocksdb_t,
        env: *mut rocksdb_env_t,
        env_options: *const rocksdb_envoptions_t,
        options: *const rocksdb_trace_options_t,
        trace_path: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_start_block_cache_trace_with_options(
        db: *mut rocksdb_t,
        env: *mut rocksdb_env_t,
        env_options: *const rocksdb_envoptions_t,
        options: *const rocksdb_block_cache_trace_options_t,
        writer_options: *const rocksdb_block_cache_trace_writer_options_t,
        trace_path: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_end_block_cache_trace(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_sstfilewriter_create(
        env: *const rocksdb_envoptions_t,
        io_options: *const rocksdb_options_t,
    ) -> *mut rocksdb_sstfilewriter_t;
    pub fn rocksdb_sstfilewriter_create_with_comparator(
        env: *const rocksdb_envoptions_t,
        io_options: *const rocksdb_options_t,
        comparator: *const rocksdb_comparator_t,
    ) -> *mut rocksdb_sstfilewriter_t;
    pub fn rocksdb_sstfilewriter_open(
        writer: *mut rocksdb_sstfilewriter_t,
        name: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_sstfilewriter_add(
        writer: *mut rocksdb_sstfilewriter_t,
        key: *const libc::c_char,
        keylen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_sstfilewriter_put(
        writer: *mut rocksdb_sstfilewriter_t,
        key: *const libc::c_char,
        keylen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_sstfilewriter_put_with_ts(
        writer: *mut rocksdb_sstfilewriter_t,
        key: *const libc::c_char,
        keylen: usize,
        ts: *const libc::c_char,
        tslen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_sstfilewriter_merge(
        writer: *mut rocksdb_sstfilewriter_t,
        key: *const libc::c_char,
        keylen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_sstfilewriter_delete(
        writer: *mut rocksdb_sstfilewriter_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_sstfilewriter_delete_with_ts(
        writer: *mut rocksdb_sstfilewriter_t,
        key: *const libc::c_char,
        keylen: usize,
        ts: *const libc::c_char,
        tslen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_sstfilewriter_delete_range(
        writer: *mut rocksdb_sstfilewriter_t,
        begin_key: *const libc::c_char,
        begin_keylen: usize,
        end_key: *const libc::c_char,
        end_keylen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_sstfilewriter_finish(writer: *mut rocksdb_sstfilewriter_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_sstfilewriter_file_size(writer: *mut rocksdb_sstfilewriter_t, file_size: *mut u64);
    pub fn rocksdb_sstfilewriter_destroy(writer: *mut rocksdb_sstfilewriter_t);
    pub fn rocksdb_ingestexternalfileoptions_create() -> *mut rocksdb_ingestexternalfileoptions_t;
    pub fn rocksdb_ingestexternalfileoptions_set_move_files(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        move_files: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_set_snapshot_consistency(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        snapshot_consistency: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_set_allow_global_seqno(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        allow_global_seqno: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_set_allow_blocking_flush(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        allow_blocking_flush: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_set_ingest_behind(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        ingest_behind: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_set_fail_if_not_bottommost_level(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        fail_if_not_bottommost_level: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_destroy(opt: *mut rocksdb_ingestexternalfileoptions_t);
    pub fn rocksdb_ingest_external_file(
        db: *mut rocksdb_t,
        file_list: *const *const libc::c_char,
        list_len: usize,
        opt: *const rocksdb_ingestexternalfileoptions_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_ingest_external_file_cf(
        db: *mut rocksdb_t,
        handle: *mut rocksdb_column_family_handle_t,
        file_list: *const *const libc::c_char,
        list_len: usize,
        opt: *const rocksdb_ingestexternalfileoptions_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_try_catch_up_with_primary(db: *mut rocksdb_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_slicetransform_create(
        state: *mut libc::c_void,
        destructor: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        transform: ::std::option::Option<
            unsafe extern "C" fn(
                arg1: *mut libc::c_void,
                key: *const libc::c_char,
                length: usize,
                dst_length: *mut usize,
            ) -> *mut libc::c_char,
        >,
        in_domain: ::std::option::Option<
            unsafe extern "C" fn(arg1: *mut libc::c_void, key: *const libc::c_char, length: usize) -> libc::c_uchar,
        >,
        name: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void) -> *const libc::c_char>,
    ) -> *mut rocksdb_slicetransform_t;
    pub fn rocksdb_slicetransform_create_fixed_prefix(arg1: usize) -> *mut rocksdb_slicetransform_t;
    pub fn rocksdb_slicetransform_create_noop() -> *mut rocksdb_slicetransform_t;
    pub fn rocksdb_slicetransform_destroy(arg1: *mut rocksdb_slicetransform_t);
}
pub const rocksdb_similar_size_compaction_stop_style: _bindgen_ty_17 = 0;
pub const rocksdb_total_size_compaction_stop_style: _bindgen_ty_17 = 1;
pub type _bindgen_ty_17 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_universal_compaction_options_create() -> *mut rocksdb_universal_compaction_options_t;
    pub fn rocksdb_universal_compaction_options_set_size_ratio(
        arg1: *mut rocksdb_universal_compaction_options_t,
        arg2: libc::c_int,
    );
    pub fn rocksdb_universal_compaction_options_get_size_ratio(
        arg1: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_universal_compaction_options_set_min_merge_width(
        arg1: *mut rocksdb_universal_compaction_options_t,
        arg2: libc::c_int,
    );
    pub fn rocksdb_universal_compaction_options_get_min_merge_width(
        arg1: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_universal_compaction_options_set_max_merge_width(
        arg1: *mut rocksdb_universal_compaction_options_t,
        arg2: libc::c_int,
    );
    pub fn rocksdb_universal_compaction_options_get_max_merge_width(
        arg1: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_universal_compaction_options_set_max_size_amplification_percent(
        arg1: *mut rocksdb_universal_compaction_options_t,
        arg2: libc::c_int,
    );
    pub fn rocksdb_universal_compaction_options_get_max_size_amplification_percent(
        arg1: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_universal_compaction_options_set_compression_size_percent(
        arg1: *mut rocksdb_universal_compaction_options_t,
        arg2: libc::c_int,
    );
    pub fn rocksdb_universal_compaction_options_get_compression_size_percent(
        arg1: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_universal_compaction_options_set_stop_style(
        arg1: *mut rocksdb_universal_compaction_options_t,
        arg2: libc::c_int,
    );
    pub fn rocksdb_universal_compaction_options_get_stop_style(
        arg1: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_universal_compaction_options_destroy(arg1: *mut rocksdb_universal_compaction_options_t);
    pub fn rocksdb_fifo_compaction_options_create() -> *mut rocksdb_fifo_compaction_options_t;
    pub fn rocksdb_fifo_compaction_options_set_allow_compaction(
        fifo_opts: *mut rocksdb_fifo_compaction_options_t,
        allow_compaction: libc::c_uchar,
    );
    pub fn rocksdb_fifo_compaction_options_get_allow_compaction(
        fifo_opts: *mut rocksdb_fifo_compaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_fifo_compaction_options_set_max_table_files_size(
        fifo_opts: *mut rocksdb_fifo_compaction_options_t,
        size: u64,
    );
    pub fn rocksdb_fifo_compaction_options_get_max_table_files_size(
        fifo_opts: *mut rocksdb_fifo_compaction_options_t,
    ) -> u64;
    pub fn rocksdb_fifo_compaction_options_set_max_data_files_size(
        fifo_opts: *mut rocksdb_fifo_compaction_options_t,
        size: u64,
    );
    pub fn rocksdb_fifo_compaction_options_get_max_data_files_size(
        fifo_opts: *mut rocksdb_fifo_compaction_options_t,
    ) -> u64;
    pub fn rocksdb_fifo_compaction_options_set_use_kv_ratio_compaction(
        fifo_opts: *mut rocksdb_fifo_compaction_options_t,
        use_kv_ratio_compaction: libc::c_uchar,
    );
    pub fn rocksdb_fifo_compaction_options_get_use_kv_ratio_compaction(
        fifo_opts: *mut rocksdb_fifo_compaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_fifo_compaction_options_destroy(fifo_opts: *mut rocksdb_fifo_compaction_options_t);
    pub fn rocksdb_livefiles_create() -> *mut rocksdb_livefiles_t;
    pub fn rocksdb_livefiles_count(arg1: *const rocksdb_livefiles_t) -> libc::c_int;
    pub fn rocksdb_livefiles_column_family_name(
        arg1: *const rocksdb_livefiles_t,
        index: libc::c_int,
    ) -> *const libc::c_char;
    pub fn rocksdb_livefiles_name(arg1: *const rocksdb_livefiles_t, index: libc::c_int) -> *const libc::c_char;
    pub fn rocksdb_livefiles_directory(arg1: *const rocksdb_livefiles_t, index: libc::c_int) -> *const libc::c_char;
    pub fn rocksdb_livefiles_level(arg1: *const rocksdb_livefiles_t, index: libc::c_int) -> libc::c_int;
    pub fn rocksdb_livefiles_size(arg1: *const rocksdb_livefiles_t, index: libc::c_int) -> usize;
    pub fn rocksdb_livefiles_smallestkey(
        arg1: *const rocksdb_livefiles_t,
        index: libc::c_int,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_livefiles_largestkey(
        arg1: *const rocksdb_livefiles_t,
        index: libc::c_int,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_livefiles_smallest_seqno(arg1: *const rocksdb_livefiles_t, index: libc::c_int) -> u64;
    pub fn rocksdb_livefiles_largest_seqno(arg1: *const rocksdb_livefiles_t, index: libc::c_int) -> u64;
    pub fn rocksdb_livefiles_entries(arg1: *const rocksdb_livefiles_t, index: libc::c_int) -> u64;
    pub fn rocksdb_livefiles_deletions(arg1: *const rocksdb_livefiles_t, index: libc::c_int) -> u64;
    pub fn rocksdb_livefiles_destroy(arg1: *const rocksdb_livefiles_t);
    pub fn rocksdb_livefiles_storage_info_options_create() -> *mut rocksdb_livefiles_storage_info_options_t;
    pub fn rocksdb_livefiles_storage_info_options_destroy(options: *mut rocksdb_livefiles_storage_info_options_t);
    pub fn rocksdb_get_livefiles_storage_info(
        db: *mut rocksdb_t,
        options: *const rocksdb_livefiles_storage_info_options_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_livefiles_storage_info_t;
    pub fn rocksdb_livefiles_storage_info_count(info: *const rocksdb_livefiles_storage_info_t) -> usize;
    pub fn rocksdb_livefiles_storage_info_relative_filename(
        info: *const rocksdb_livefiles_storage_info_t,
        index: usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_livefiles_storage_info_directory(
        info: *const rocksdb_livefiles_storage_info_t,
        index: usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_livefiles_storage_info_file_number(
        info: *const rocksdb_livefiles_storage_info_t,
        index: usize,
    ) -> u64;
    pub fn rocksdb_livefiles_storage_info_file_type(
        info: *const rocksdb_livefiles_storage_info_t,
        index: usize,
    ) -> libc::c_int;
    pub fn rocksdb_livefiles_storage_info_size(info: *const rocksdb_livefiles_storage_info_t, index: usize) -> u64;
    pub fn rocksdb_livefiles_storage_info_temperature(
        info: *const rocksdb_livefiles_storage_info_t,
        index: usize,
    ) -> libc::c_int;
    pub fn rocksdb_livefiles_storage_info_file_checksum(
        info: *const rocksdb_livefiles_storage_info_t,
        index: usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_livefiles_storage_info_file_checksum_func_name(
        info: *const rocksdb_livefiles_storage_info_t,
        index: usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_livefiles_storage_info_replacement_contents(
        info: *const rocksdb_livefiles_storage_info_t,
        index: usize,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_livefiles_storage_info_trim_to_size(
        info: *const rocksdb_livefiles_storage_info_t,
        index: usize,
    ) -> libc::c_uchar;
    pub fn rocksdb_livefiles_storage_info_destroy(info: *mut rocksdb_livefiles_storage_info_t);
    pub fn rocksdb_livefile_create() -> *mut rocksdb_livefile_t;
    pub fn rocksdb_livefile_set_column_family_name(arg1: *mut rocksdb_livefile_t, arg2: *const libc::c_char);
    pub fn rocksdb_livefile_set_level(arg1: *mut rocksdb_livefile_t, arg2: libc::c_int);
    pub fn rocksdb_livefile_set_name(arg1: *mut rocksdb_livefile_t, arg2: *const libc::c_char);
    pub fn rocksdb_livefile_set_directory(arg1: *mut rocksdb_livefile_t, arg2: *const libc::c_char);
    pub fn rocksdb_livefile_set_size(arg1: *mut rocksdb_livefile_t, arg2: usize);
    pub fn rocksdb_livefile_set_smallest_key(arg1: *mut rocksdb_livefile_t, arg2: *const libc::c_char, arg3: usize);
    pub fn rocksdb_livefile_set_largest_key(arg1: *mut rocksdb_livefile_t, arg2: *const libc::c_char, arg3: usize);
    pub fn rocksdb_livefile_set_smallest_seqno(arg1: *mut rocksdb_livefile_t, arg2: u64);
    pub fn rocksdb_livefile_set_largest_seqno(arg1: *mut rocksdb_livefile_t, arg2: u64);
    pub fn rocksdb_livefile_set_num_entries(arg1: *mut rocksdb_livefile_t, arg2: u64);
    pub fn rocksdb_livefile_set_num_deletions(arg1: *mut rocksdb_livefile_t, arg2: u64);
    pub fn rocksdb_livefile_destroy(arg1: *mut rocksdb_livefile_t);
    pub fn rocksdb_livefiles_add(arg1: *mut rocksdb_livefiles_t, arg2: *mut rocksdb_livefile_t);
    pub fn rocksdb_get_options_from_string(
        base_options: *const rocksdb_options_t,
        opts_str: *const libc::c_char,
        new_options: *mut rocksdb_options_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_delete_file_in_range(
        db: *mut rocksdb_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        limit_key: *const libc::c_char,
        limit_key_len: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_delete_file_in_range_cf(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        start_key: *const libc::c_char,
        start_key_len: usize,
        limit_key: *const libc::c_char,
        limit_key_len: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_get_column_family_metadata(db: *mut rocksdb_t) -> *mut rocksdb_column_family_metadata_t;
    pub fn rocksdb_get_column_family_metadata_with_options(
        db: *mut rocksdb_t,
        options: *const rocksdb_column_family_metadata_options_t,
    ) -> *mut rocksdb_column_family_metadata_t;
    pub fn rocksdb_column_family_metadata_options_create() -> *mut rocksdb_column_family_metadata_options_t;
    pub fn rocksdb_column_family_metadata_options_destroy(options: *mut rocksdb_column_family_metadata_options_t);
    pub fn rocksdb_column_family_metadata_options_set_start_key(
        options: *mut rocksdb_column_family_metadata_options_t,
        key: *const libc::c_char,
        key_len: usize,
    );
    pub fn rocksdb_column_family_metadata_options_get_start_key(
        options: *const rocksdb_column_family_metadata_options_t,
        key_len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_column_family_metadata_options_set_end_key(
        options: *mut rocksdb_column_family_metadata_options_t,
        key: *const libc::c_char,
        key_len: usize,
    );
    pub fn rocksdb_column_family_metadata_options_get_end_key(
        options: *const rocksdb_column_family_metadata_options_t,
        key_len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_import_column_family_options_create() -> *mut rocksdb_import_column_family_options_t;
    pub fn rocksdb_import_column_family_options_set_move_files(
        arg1: *mut rocksdb_import_column_family_options_t,
        arg2: libc::c_uchar,
    );
    pub fn rocksdb_import_column_family_options_destroy(arg1: *mut rocksdb_import_column_family_options_t);
    pub fn rocksdb_export_import_files_metadata_create() -> *mut rocksdb_export_import_files_metadata_t;
    pub fn rocksdb_export_import_files_metadata_get_db_comparator_name(
        arg1: *mut rocksdb_export_import_files_metadata_t,
    ) -> *mut libc::c_char;
    pub fn rocksdb_export_import_files_metadata_set_db_comparator_name(
        arg1: *mut rocksdb_export_import_files_metadata_t,
        arg2: *const libc::c_char,
    );
    pub fn rocksdb_export_import_files_metadata_get_files(
        arg1: *mut rocksdb_export_import_files_metadata_t,
    ) -> *mut rocksdb_livefiles_t;
    pub fn rocksdb_export_import_files_metadata_set_files(
        arg1: *mut rocksdb_export_import_files_metadata_t,
        arg2: *mut rocksdb_livefiles_t,
    );
    pub fn rocksdb_export_import_files_metadata_destroy(arg1: *mut rocksdb_export_import_files_metadata_t);
    #[doc = " Returns the rocksdb_column_family_metadata_t of the specified\n column family.\n\n Note that the caller is responsible to release the returned memory\n using rocksdb_column_family_metadata_destroy."]
    pub fn rocksdb_get_column_family_metadata_cf(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
    ) -> *mut rocksdb_column_family_metadata_t;
    pub fn rocksdb_get_column_family_metadata_cf_with_options(
        db: *mut rocksdb_t,
        column_family: *mut rocksdb_column_family_handle_t,
        options: *const rocksdb_column_family_metadata_options_t,
    ) -> *mut rocksdb_column_family_metadata_t;
    pub fn rocksdb_column_family_metadata_destroy(cf_meta: *mut rocksdb_column_family_metadata_t);
    pub fn rocksdb_column_family_metadata_get_size(cf_meta: *mut rocksdb_column_family_metadata_t) -> u64;
    pub fn rocksdb_column_family_metadata_get_file_count(cf_meta: *mut rocksdb_column_family_metadata_t) -> usize;
    pub fn rocksdb_column_family_metadata_get_name(cf_meta: *mut rocksdb_column_family_metadata_t)
    -> *mut libc::c_char;
    pub fn rocksdb_column_family_metadata_get_level_count(cf_meta: *mut rocksdb_column_family_metadata_t) -> usize;
    #[doc = " Returns the rocksdb_level_metadata_t of the ith level from the specified\n column family metadata.\n\n If the specified i is greater than or equal to the number of levels\n in the specified column family, then NULL will be returned.\n\n Note that the caller is responsible to release the returned memory\n using rocksdb_level_metadata_destroy before releasing its parent\n rocksdb_column_family_metadata_t."]
    pub fn rocksdb_column_family_metadata_get_level_metadata(
        cf_meta: *mut rocksdb_column_family_metadata_t,
        i: usize,
    ) -> *mut rocksdb_level_metadata_t;
    #[doc = " Releases the specified rocksdb_level_metadata_t.\n\n Note that the specified rocksdb_level_metadata_t must be released\n before the release of its parent rocksdb_column_family_metadata_t."]
    pub fn rocksdb_level_metadata_destroy(level_meta: *mut rocksdb_level_metadata_t);
    pub fn rocksdb_level_metadata_get_level(level_meta: *mut rocksdb_level_metadata_t) -> libc::c_int;
    pub fn rocksdb_level_metadata_get_size(level_meta: *mut rocksdb_level_metadata_t) -> u64;
    pub fn rocksdb_level_metadata_get_file_count(level_meta: *mut rocksdb_level_metadata_t) -> usize;
    #[doc = " Returns the sst_file_metadata_t of the ith file from the specified level\n metadata.\n\n If the specified i is greater than or equal to the number of files\n in the specified level, then NULL will be returned.\n\n Note that the caller is responsible to release the returned memory\n using rocksdb_sst_file_metadata_destroy before releasing its\n parent rocksdb_level_metadata_t."]
    pub fn rocksdb_level_metadata_get_sst_file_metadata(
        level_meta: *mut rocksdb_level_metadata_t,
        i: usize,
    ) -> *mut rocksdb_sst_file_metadata_t;
    #[doc = " Releases the specified rocksdb_sst_file_metadata_t.\n\n Note that the specified rocksdb_sst_file_metadata_t must be released\n before the release of its parent rocksdb_level_metadata_t."]
    pub fn rocksdb_sst_file_metadata_destroy(file_meta: *mut rocksdb_sst_file_metadata_t);
    pub fn rocksdb_sst_file_metadata_get_relative_filename(
        file_meta: *mut rocksdb_sst_file_metadata_t,
    ) -> *mut libc::c_char;
    pub fn rocksdb_sst_file_metadata_get_directory(file_meta: *mut rocksdb_sst_file_metadata_t) -> *mut libc::c_char;
    pub fn rocksdb_sst_file_metadata_get_size(file_meta: *mut rocksdb_sst_file_metadata_t) -> u64;
    #[doc = " Returns the smallest key of the specified sst file.\n The caller is responsible for releasing the returned memory.\n\n @param file_meta the metadata of an SST file to obtain its smallest key.\n @param len the out value which will contain the length of the returned key\n     after the function call."]
    pub fn rocksdb_sst_file_metadata_get_smallestkey(
        file_meta: *mut rocksdb_sst_file_metadata_t,
        len: *mut usize,
    ) -> *mut libc::c_char;
    #[doc = " Returns the smallest key of the specified sst file.\n The caller is responsible for releasing the returned memory.\n\n @param file_meta the metadata of an SST file to obtain its smallest key.\n @param len the out value which will contain the length of the returned key\n     after the function call."]
    pub fn rocksdb_sst_file_metadata_get_largestkey(
        file_meta: *mut rocksdb_sst_file_metadata_t,
        len: *mut usize,
    ) -> *mut libc::c_char;
    pub fn rocksdb_transactiondb_create_column_family(
        txn_db: *mut rocksdb_transactiondb_t,
        column_family_options: *const rocksdb_options_t,
        column_family_name: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_column_family_handle_t;
    pub fn rocksdb_transactiondb_open(
        options: *const rocksdb_options_t,
        txn_db_options: *const rocksdb_transactiondb_options_t,
        name: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_transactiondb_t;
    pub fn rocksdb_transactiondb_open_column_families(
        options: *const rocksdb_options_t,
        txn_db_options: *const rocksdb_transactiondb_options_t,
        name: *const libc::c_char,
        num_column_families: libc::c_int,
        column_family_names: *const *const libc::c_char,
        column_family_options: *const *const rocksdb_options_t,
        column_family_handles: *mut *mut rocksdb_column_family_handle_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_transactiondb_t;
    pub fn rocksdb_transactiondb_create_snapshot(txn_db: *mut rocksdb_transactiondb_t) -> *const rocksdb_snapshot_t;
    pub fn rocksdb_transactiondb_release_snapshot(
        txn_db: *mut rocksdb_transactiondb_t,
        snapshot: *const rocksdb_snapshot_t,
    );
    pub fn rocksdb_transactiondb_property_value(
        db: *mut rocksdb_transactiondb_t,
        propname: *const libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_transactiondb_property_int(
        db: *mut rocksdb_transactiondb_t,
        propname: *const libc::c_char,
        out_val: *mut u64,
    ) -> libc::c_int;
    pub fn rocksdb_transactiondb_get_base_db(txn_db: *mut rocksdb_transactiondb_t) -> *mut rocksdb_t;
    pub fn rocksdb_transactiondb_close_base_db(base_db: *mut rocksdb_t);
    pub fn rocksdb_transaction_begin(
        txn_db: *mut rocksdb_transactiondb_t,
        write_options: *const rocksdb_writeoptions_t,
        txn_options: *const rocksdb_transaction_options_t,
        old_txn: *mut rocksdb_transaction_t,
    ) -> *mut rocksdb_transaction_t;
    pub fn rocksdb_transactiondb_get_prepared_transactions(
        txn_db: *mut rocksdb_transactiondb_t,
        cnt: *mut usize,
    ) -> *mut *mut rocksdb_transaction_t;
    pub fn rocksdb_transaction_set_name(
        txn: *mut rocksdb_transaction_t,
        name: *const libc::c_char,
        name_len: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_get_name(txn: *mut rocksdb_transaction_t, name_len: *mut usize) -> *mut libc::c_char;
    pub fn rocksdb_transaction_prepare(txn: *mut rocksdb_transaction_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_transaction_put(
        txn: *mut rocksdb_transaction_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_put_cf(
        txn: *mut rocksdb_transaction_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_merge(
        txn: *mut rocksdb_transaction_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_merge_cf(
        txn: *mut rocksdb_transaction_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_delete(
        txn: *mut rocksdb_transaction_t,
        key: *const libc::c_char,
        klen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_delete_cf(
        txn: *mut rocksdb_transaction_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_commit(txn: *mut rocksdb_transaction_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_transaction_rollback(txn: *mut rocksdb_transaction_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_transaction_put_log_data(txn: *mut rocksdb_transaction_t, blob: *const libc::c_char, len: usize);
    pub fn rocksdb_transaction_set_savepoint(txn: *mut rocksdb_transaction_t);
    pub fn rocksdb_transaction_rollback_to_savepoint(txn: *mut rocksdb_transaction_t, errptr: *mut *mut libc::c_char);
    pub fn rocksdb_transaction_destroy(txn: *mut rocksdb_transaction_t);
    pub fn rocksdb_transaction_get_writebatch_wi(txn: *mut rocksdb_transaction_t) -> *mut rocksdb_writebatch_wi_t;
    pub fn rocksdb_transaction_rebuild_from_writebatch(
        txn: *mut rocksdb_transaction_t,
        writebatch: *mut rocksdb_writebatch_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_rebuild_from_writebatch_wi(
        txn: *mut rocksdb_transaction_t,
        wi: *mut rocksdb_writebatch_wi_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_set_commit_timestamp(txn: *mut rocksdb_transaction_t, commit_timestamp: u64);
    pub fn rocksdb_transaction_set_read_timestamp_for_validation(txn: *mut rocksdb_transaction_t, read_timestamp: u64);
    pub fn rocksdb_transaction_get_snapshot(txn: *mut rocksdb_transaction_t) -> *const rocksdb_snapshot_t;
    pub fn rocksdb_transaction_get(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        klen: usize,
        vlen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_transaction_get_pinned(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        klen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_transaction_get_cf(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        vlen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_transaction_get_pinned_cf(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_transaction_get_for_update(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        klen: usize,
        vlen: *mut usize,
        exclusive: libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_transaction_get_pinned_for_update(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        klen: usize,
        exclusive: libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_transaction_get_for_update_cf(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        vlen: *mut usize,
        exclusive: libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_transaction_get_pinned_for_update_cf(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        exclusive: libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_transaction_multi_get(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_multi_get_for_update(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_multi_get_cf(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        column_families: *const *const rocksdb_column_family_handle_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_multi_get_for_update_cf(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        column_families: *const *const rocksdb_column_family_handle_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_get(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        klen: usize,
        vlen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_transactiondb_get_pinned(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        klen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_transactiondb_get_cf(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        vallen: *mut usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_transactiondb_get_pinned_cf(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_transactiondb_multi_get(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_readoptions_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_multi_get_cf(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_readoptions_t,
        column_families: *const *const rocksdb_column_family_handle_t,
        num_keys: usize,
        keys_list: *const *const libc::c_char,
        keys_list_sizes: *const usize,
        values_list: *mut *mut libc::c_char,
        values_list_sizes: *mut usize,
        errs: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_put(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_put_cf(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        val: *const libc::c_char,
        vallen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_write(
        db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_writeoptions_t,
        batch: *mut rocksdb_writebatch_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_merge(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_merge_cf(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        klen: usize,
        val: *const libc::c_char,
        vlen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_delete(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_writeoptions_t,
        key: *const libc::c_char,
        klen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_delete_cf(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_writeoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_flush_wal(
        txn_db: *mut rocksdb_transactiondb_t,
        sync: libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_flush(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_flushoptions_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_flush_cf(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_flushoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transaction_create_iterator(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_transaction_create_iterator_cf(
        txn: *mut rocksdb_transaction_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_transactiondb_create_iterator(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_readoptions_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_transactiondb_create_iterator_cf(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
    ) -> *mut rocksdb_iterator_t;
    pub fn rocksdb_transactiondb_close(txn_db: *mut rocksdb_transactiondb_t);
    pub fn rocksdb_transactiondb_flush_cfs(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_flushoptions_t,
        column_families: *mut *mut rocksdb_column_family_handle_t,
        num_column_families: libc::c_int,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_flush_wal_with_options(
        txn_db: *mut rocksdb_transactiondb_t,
        options: *const rocksdb_flushwaloptions_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_transactiondb_checkpoint_object_create(
        txn_db: *mut rocksdb_transactiondb_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_checkpoint_t;
    pub fn rocksdb_optimistictransactiondb_open(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_optimistictransactiondb_t;
    pub fn rocksdb_optimistictransactiondb_open_with_otxn_db_options(
        options: *const rocksdb_options_t,
        otxn_db_options: *const rocksdb_optimistictransactiondb_options_t,
        name: *const libc::c_char,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_optimistictransactiondb_t;
    pub fn rocksdb_optimistictransactiondb_open_column_families(
        options: *const rocksdb_options_t,
        name: *const libc::c_char,
        num_column_families: libc::c_int,
        column_family_names: *const *const libc::c_char,
        column_family_options: *const *const rocksdb_options_t,
        column_family_handles: *mut *mut rocksdb_column_family_handle_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_optimistictransactiondb_t;
    pub fn rocksdb_optimistictransactiondb_open_column_families_with_otxn_db_options(
        options: *const rocksdb_options_t,
        otxn_db_options: *const rocksdb_optimistictransactiondb_options_t,
        name: *const libc::c_char,
        num_column_families: libc::c_int,
        column_family_names: *const *const libc::c_char,
        column_family_options: *const *const rocksdb_options_t,
        column_family_handles: *mut *mut rocksdb_column_family_handle_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_optimistictransactiondb_t;
    pub fn rocksdb_optimistictransactiondb_get_base_db(
        otxn_db: *mut rocksdb_optimistictransactiondb_t,
    ) -> *mut rocksdb_t;
    pub fn rocksdb_optimistictransactiondb_close_base_db(base_db: *mut rocksdb_t);
    pub fn rocksdb_optimistictransaction_begin(
        otxn_db: *mut rocksdb_optimistictransactiondb_t,
        write_options: *const rocksdb_writeoptions_t,
        otxn_options: *const rocksdb_optimistictransaction_options_t,
        old_txn: *mut rocksdb_transaction_t,
    ) -> *mut rocksdb_transaction_t;
    pub fn rocksdb_optimistictransactiondb_write(
        otxn_db: *mut rocksdb_optimistictransactiondb_t,
        options: *const rocksdb_writeoptions_t,
        batch: *mut rocksdb_writebatch_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_optimistictransactiondb_close(otxn_db: *mut rocksdb_optimistictransactiondb_t);
    pub fn rocksdb_optimistictransactiondb_checkpoint_object_create(
        otxn_db: *mut rocksdb_optimistictransactiondb_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_checkpoint_t;
}
pub const rocksdb_txndb_write_policy_write_committed: _bindgen_ty_18 = 0;
pub const rocksdb_txndb_write_policy_write_prepared: _bindgen_ty_18 = 1;
pub const rocksdb_txndb_write_policy_write_unprepared: _bindgen_ty_18 = 2;
pub type _bindgen_ty_18 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_transactiondb_options_create() -> *mut rocksdb_transactiondb_options_t;
    pub fn rocksdb_transactiondb_options_destroy(opt: *mut rocksdb_transactiondb_options_t);
    pub fn rocksdb_transaction_options_create() -> *mut rocksdb_transaction_options_t;
    pub fn rocksdb_transaction_options_destroy(opt: *mut rocksdb_transaction_options_t);
    pub fn rocksdb_optimistictransaction_options_create() -> *mut rocksdb_optimistictransaction_options_t;
    pub fn rocksdb_optimistictransactiondb_lock_buckets_create(
        bucket_count: usize,
        cache_aligned: libc::c_uchar,
    ) -> *mut rocksdb_optimistictransactiondb_lock_buckets_t;
    pub fn rocksdb_optimistictransactiondb_lock_buckets_approximate_memory_usage(
        lock_buckets: *mut rocksdb_optimistictransactiondb_lock_buckets_t,
    ) -> usize;
    pub fn rocksdb_optimistictransactiondb_lock_buckets_destroy(
        lock_buckets: *mut rocksdb_optimistictransactiondb_lock_buckets_t,
    );
    pub fn rocksdb_optimistictransactiondb_options_create() -> *mut rocksdb_optimistictransactiondb_options_t;
    pub fn rocksdb_optimistictransactiondb_options_destroy(opt: *mut rocksdb_optimistictransactiondb_options_t);
    pub fn rocksdb_optimistictransactiondb_options_set_shared_lock_buckets(
        opt: *mut rocksdb_optimistictransactiondb_options_t,
        lock_buckets: *mut rocksdb_optimistictransactiondb_lock_buckets_t,
    );
    pub fn rocksdb_optimistictransaction_options_destroy(opt: *mut rocksdb_optimistictransaction_options_t);
    pub fn rocksdb_optimistictransactiondb_property_value(
        db: *mut rocksdb_optimistictransactiondb_t,
        propname: *const libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_optimistictransactiondb_property_int(
        db: *mut rocksdb_optimistictransactiondb_t,
        propname: *const libc::c_char,
        out_val: *mut u64,
    ) -> libc::c_int;
    pub fn rocksdb_free(ptr: *mut libc::c_void);
    pub fn rocksdb_get_pinned(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_get_pinned_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnableslice_t;
    pub fn rocksdb_pinnableslice_destroy(v: *mut rocksdb_pinnableslice_t);
    pub fn rocksdb_pinnableslice_value(t: *const rocksdb_pinnableslice_t, vlen: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_memory_consumers_create() -> *mut rocksdb_memory_consumers_t;
    pub fn rocksdb_memory_consumers_add_db(consumers: *mut rocksdb_memory_consumers_t, db: *mut rocksdb_t);
    pub fn rocksdb_memory_consumers_add_cache(consumers: *mut rocksdb_memory_consumers_t, cache: *mut rocksdb_cache_t);
    pub fn rocksdb_memory_consumers_destroy(consumers: *mut rocksdb_memory_consumers_t);
    pub fn rocksdb_approximate_memory_usage_create(
        consumers: *mut rocksdb_memory_consumers_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_memory_usage_t;
    pub fn rocksdb_approximate_memory_usage_destroy(usage: *mut rocksdb_memory_usage_t);
    pub fn rocksdb_approximate_memory_usage_get_mem_table_total(memory_usage: *mut rocksdb_memory_usage_t) -> u64;
    pub fn rocksdb_approximate_memory_usage_get_mem_table_unflushed(memory_usage: *mut rocksdb_memory_usage_t) -> u64;
    pub fn rocksdb_approximate_memory_usage_get_mem_table_readers_total(
        memory_usage: *mut rocksdb_memory_usage_t,
    ) -> u64;
    pub fn rocksdb_approximate_memory_usage_get_cache_total(memory_usage: *mut rocksdb_memory_usage_t) -> u64;
    pub fn rocksdb_options_set_dump_malloc_stats(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_options_set_memtable_whole_key_filtering(arg1: *mut rocksdb_options_t, arg2: libc::c_uchar);
    pub fn rocksdb_cancel_all_background_work(db: *mut rocksdb_t, wait: libc::c_uchar);
    pub fn rocksdb_disable_manual_compaction(db: *mut rocksdb_t);
    pub fn rocksdb_enable_manual_compaction(db: *mut rocksdb_t);
    pub fn rocksdb_statistics_histogram_data_create() -> *mut rocksdb_statistics_histogram_data_t;
    pub fn rocksdb_statistics_histogram_data_destroy(data: *mut rocksdb_statistics_histogram_data_t);
    pub fn rocksdb_statistics_histogram_data_get_median(data: *mut rocksdb_statistics_histogram_data_t) -> f64;
    pub fn rocksdb_statistics_histogram_data_get_p95(data: *mut rocksdb_statistics_histogram_data_t) -> f64;
    pub fn rocksdb_statistics_histogram_data_get_p99(data: *mut rocksdb_statistics_histogram_data_t) -> f64;
    pub fn rocksdb_statistics_histogram_data_get_average(data: *mut rocksdb_statistics_histogram_data_t) -> f64;
    pub fn rocksdb_statistics_histogram_data_get_std_dev(data: *mut rocksdb_statistics_histogram_data_t) -> f64;
    pub fn rocksdb_statistics_histogram_data_get_max(data: *mut rocksdb_statistics_histogram_data_t) -> f64;
    pub fn rocksdb_statistics_histogram_data_get_count(data: *mut rocksdb_statistics_histogram_data_t) -> u64;
    pub fn rocksdb_statistics_histogram_data_get_sum(data: *mut rocksdb_statistics_histogram_data_t) -> u64;
    pub fn rocksdb_statistics_histogram_data_get_min(data: *mut rocksdb_statistics_histogram_data_t) -> f64;
    pub fn rocksdb_wait_for_compact(
        db: *mut rocksdb_t,
        options: *mut rocksdb_wait_for_compact_options_t,
        errptr: *mut *mut libc::c_char,
    );
    pub fn rocksdb_wait_for_compact_options_create() -> *mut rocksdb_wait_for_compact_options_t;
    pub fn rocksdb_wait_for_compact_options_destroy(opt: *mut rocksdb_wait_for_compact_options_t);
    pub fn rocksdb_wait_for_compact_options_set_abort_on_pause(
        opt: *mut rocksdb_wait_for_compact_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_wait_for_compact_options_get_abort_on_pause(
        opt: *mut rocksdb_wait_for_compact_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_wait_for_compact_options_set_flush(opt: *mut rocksdb_wait_for_compact_options_t, v: libc::c_uchar);
    pub fn rocksdb_wait_for_compact_options_get_flush(opt: *mut rocksdb_wait_for_compact_options_t) -> libc::c_uchar;
    pub fn rocksdb_wait_for_compact_options_set_close_db(
        opt: *mut rocksdb_wait_for_compact_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_wait_for_compact_options_get_close_db(opt: *mut rocksdb_wait_for_compact_options_t)
    -> libc::c_uchar;
    pub fn rocksdb_wait_for_compact_options_set_timeout(
        opt: *mut rocksdb_wait_for_compact_options_t,
        microseconds: u64,
    );
    pub fn rocksdb_wait_for_compact_options_get_timeout(opt: *mut rocksdb_wait_for_compact_options_t) -> u64;
}
#[repr(C)]
#[derive(Copy, Clone)]
pub struct rocksdb_pinnable_handle_t {
    _unused: [u8; 0],
}
unsafe extern "C" {
    pub fn rocksdb_get_pinned_v2(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnable_handle_t;
    pub fn rocksdb_get_pinned_cf_v2(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_pinnable_handle_t;
    pub fn rocksdb_pinnable_handle_get_value(
        handle: *const rocksdb_pinnable_handle_t,
        vallen: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_pinnable_handle_destroy(handle: *mut rocksdb_pinnable_handle_t);
    pub fn rocksdb_get_into_buffer(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        key: *const libc::c_char,
        keylen: usize,
        buffer: *mut libc::c_char,
        buffer_size: usize,
        vallen: *mut usize,
        found: *mut libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    ) -> libc::c_uchar;
    pub fn rocksdb_get_into_buffer_cf(
        db: *mut rocksdb_t,
        options: *const rocksdb_readoptions_t,
        column_family: *mut rocksdb_column_family_handle_t,
        key: *const libc::c_char,
        keylen: usize,
        buffer: *mut libc::c_char,
        buffer_size: usize,
        vallen: *mut usize,
        found: *mut libc::c_uchar,
        errptr: *mut *mut libc::c_char,
    ) -> libc::c_uchar;
}
pub const rocksdb_compactionservice_jobstatus_success: _bindgen_ty_19 = 0;
pub const rocksdb_compactionservice_jobstatus_failure: _bindgen_ty_19 = 1;
pub const rocksdb_compactionservice_jobstatus_aborted: _bindgen_ty_19 = 2;
pub const rocksdb_compactionservice_jobstatus_use_local: _bindgen_ty_19 = 3;
pub type _bindgen_ty_19 = libc::c_uint;
unsafe extern "C" {
    pub fn rocksdb_compactionservice_scheduleresponse_create(
        scheduled_job_id: *const libc::c_char,
        status: libc::c_int,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_compactionservice_scheduleresponse_t;
    pub fn rocksdb_compactionservice_scheduleresponse_create_with_status(
        status: libc::c_int,
        errptr: *mut *mut libc::c_char,
    ) -> *mut rocksdb_compactionservice_scheduleresponse_t;
    pub fn rocksdb_compactionservice_scheduleresponse_getstatus(
        response: *const rocksdb_compactionservice_scheduleresponse_t,
    ) -> libc::c_int;
    pub fn rocksdb_compactionservice_scheduleresponse_get_scheduled_job_id(
        response: *const rocksdb_compactionservice_scheduleresponse_t,
        len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionservice_scheduleresponse_t_destroy(
        response: *mut rocksdb_compactionservice_scheduleresponse_t,
    );
    pub fn rocksdb_compactionservice_jobinfo_t_get_db_name(
        info: *const rocksdb_compactionservice_jobinfo_t,
        len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionservice_jobinfo_t_get_db_id(
        info: *const rocksdb_compactionservice_jobinfo_t,
        len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionservice_jobinfo_t_get_db_session_id(
        info: *const rocksdb_compactionservice_jobinfo_t,
        len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionservice_jobinfo_t_get_cf_name(
        info: *const rocksdb_compactionservice_jobinfo_t,
        len: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_compactionservice_jobinfo_t_get_cf_id(info: *const rocksdb_compactionservice_jobinfo_t) -> u32;
    pub fn rocksdb_compactionservice_jobinfo_t_get_job_id(info: *const rocksdb_compactionservice_jobinfo_t) -> u64;
    pub fn rocksdb_compactionservice_jobinfo_t_get_priority(
        info: *const rocksdb_compactionservice_jobinfo_t,
    ) -> libc::c_int;
    pub fn rocksdb_compactionservice_jobinfo_t_get_compaction_reason(
        info: *const rocksdb_compactionservice_jobinfo_t,
    ) -> libc::c_int;
    pub fn rocksdb_compactionservice_jobinfo_t_get_base_input_level(
        info: *const rocksdb_compactionservice_jobinfo_t,
    ) -> libc::c_int;
    pub fn rocksdb_compactionservice_jobinfo_t_get_output_level(
        info: *const rocksdb_compactionservice_jobinfo_t,
    ) -> libc::c_int;
    pub fn rocksdb_compactionservice_jobinfo_t_is_full_compaction(
        info: *const rocksdb_compactionservice_jobinfo_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_compactionservice_jobinfo_t_is_manual_compaction(
        info: *const rocksdb_compactionservice_jobinfo_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_compactionservice_jobinfo_t_is_bottommost_level(
        info: *const rocksdb_compactionservice_jobinfo_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_compactionservice_create(
        state: *mut libc::c_void,
        destructor: ::std::option::Option<unsafe extern "C" fn(arg1: *mut libc::c_void)>,
        schedule: rocksdb_compaction_service_schedule_cb,
        name: *const libc::c_char,
        wait: rocksdb_compaction_service_wait_cb,
        cancel_awaiting_jobs: rocksdb_compaction_service_cancel_awaiting_jobs_cb,
        on_installation: rocksdb_compaction_service_on_installation_cb,
    ) -> *mut rocksdb_compactionservice_t;
    pub fn rocksdb_options_set_compaction_service(
        options: *mut rocksdb_options_t,
        service: *mut rocksdb_compactionservice_t,
    );
    pub fn rocksdb_compaction_service_options_override_create() -> *mut rocksdb_compaction_service_options_override_t;
    pub fn rocksdb_compaction_service_options_override_create_from_options(
        option: *mut rocksdb_options_t,
    ) -> *mut rocksdb_compaction_service_options_override_t;
    pub fn rocksdb_compaction_service_options_override_destroy(
        override_options: *mut rocksdb_compaction_service_options_override_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_env(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        env: *mut rocksdb_env_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_comparator(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        comparator: *mut rocksdb_comparator_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_merge_operator(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        merge_operator: *mut rocksdb_mergeoperator_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_compaction_filter(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        compaction_filter: *mut rocksdb_compactionfilter_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_compaction_filter_factory(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        compaction_filter_factory: *mut rocksdb_compactionfilterfactory_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_prefix_extractor(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        prefix_extractor: *mut rocksdb_slicetransform_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_block_based_table_factory(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        table_options: *mut rocksdb_block_based_table_options_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_cuckoo_table_factory(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        table_options: *mut rocksdb_cuckoo_table_options_t,
    );
    pub fn rocksdb_compaction_service_options_override_add_event_listener(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        event_listener: *mut rocksdb_eventlistener_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_statistics(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        options: *mut rocksdb_options_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_info_log(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        logger: *mut rocksdb_logger_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_option(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        key: *const libc::c_char,
        value: *const libc::c_char,
    );
    pub fn rocksdb_compaction_service_options_override_set_file_checksum_gen_factory(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        factory: *mut rocksdb_file_checksum_gen_factory_t,
    );
    pub fn rocksdb_compaction_service_options_override_set_sst_partitioner_factory(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        factory: *mut rocksdb_sst_partitioner_factory_t,
    );
    pub fn rocksdb_compaction_service_options_override_add_table_properties_collector_factory(
        override_options: *mut rocksdb_compaction_service_options_override_t,
        factory: *mut rocksdb_table_properties_collector_factory_t,
    );
    pub fn rocksdb_open_and_compact_canceled_create() -> *mut libc::c_uchar;
    pub fn rocksdb_open_and_compact_canceled_destroy(canceled: *mut libc::c_uchar);
    pub fn rocksdb_open_and_compact_canceled_set(canceled: *mut libc::c_uchar, value: libc::c_uchar);
    pub fn rocksdb_open_and_compact_options_create() -> *mut rocksdb_open_and_compact_options_t;
    pub fn rocksdb_open_and_compact_options_destroy(options: *mut rocksdb_open_and_compact_options_t);
    pub fn rocksdb_open_and_compact_options_set_canceled(
        options: *mut rocksdb_open_and_compact_options_t,
        canceled: *mut libc::c_uchar,
    );
    pub fn rocksdb_open_and_compact_options_set_allow_resumption(
        options: *mut rocksdb_open_and_compact_options_t,
        allow_resumption: libc::c_uchar,
    );
    pub fn rocksdb_open_and_compact(
        db_path: *const libc::c_char,
        output_directory: *const libc::c_char,
        input: *const libc::c_char,
        input_len: usize,
        output_len: *mut usize,
        override_options: *const rocksdb_compaction_service_options_override_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_open_and_compact_with_options(
        options: *const rocksdb_open_and_compact_options_t,
        db_path: *const libc::c_char,
        output_directory: *const libc::c_char,
        input: *const libc::c_char,
        input_len: usize,
        output_len: *mut usize,
        override_options: *const rocksdb_compaction_service_options_override_t,
        errptr: *mut *mut libc::c_char,
    ) -> *mut libc::c_char;
    pub fn rocksdb_options_set_flush_verify_memtable_count(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_flush_verify_memtable_count(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_compaction_verify_record_count(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_compaction_verify_record_count(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_track_and_verify_wals(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_track_and_verify_wals(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_verify_sst_unique_id_in_manifest(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_verify_sst_unique_id_in_manifest(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_read_io_executor_threads(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_read_io_executor_threads(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_get_db_log_dir(opt: *mut rocksdb_options_t, size: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_options_get_wal_dir(opt: *mut rocksdb_options_t, size: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_options_set_async_wal_precreate(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_async_wal_precreate(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_verify_manifest_content_on_close(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_verify_manifest_content_on_close(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_optimize_manifest_for_recovery(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_optimize_manifest_for_recovery(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_reuse_manifest_on_open(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_reuse_manifest_on_open(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_max_manifest_space_amp_pct(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_max_manifest_space_amp_pct(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_use_direct_io_for_compaction_reads(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_use_direct_io_for_compaction_reads(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_allow_fallocate(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_allow_fallocate(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_persist_stats_to_disk(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_persist_stats_to_disk(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_stats_history_buffer_size(opt: *mut rocksdb_options_t, v: usize);
    pub fn rocksdb_options_get_stats_history_buffer_size(opt: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_strict_bytes_per_sync(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_strict_bytes_per_sync(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_enable_thread_tracking(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_enable_thread_tracking(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_delayed_write_rate(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_delayed_write_rate(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_max_write_batch_group_size_bytes(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_max_write_batch_group_size_bytes(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_write_thread_max_yield_usec(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_write_thread_max_yield_usec(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_write_thread_slow_yield_usec(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_write_thread_slow_yield_usec(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_allow_2pc(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_allow_2pc(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_get_dump_malloc_stats(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_avoid_flush_during_recovery(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_avoid_flush_during_recovery(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_enforce_write_buffer_manager_during_recovery(
        opt: *mut rocksdb_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_options_get_enforce_write_buffer_manager_during_recovery(
        opt: *mut rocksdb_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_options_set_avoid_flush_during_shutdown(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_avoid_flush_during_shutdown(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_two_write_queues(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_two_write_queues(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_background_close_inactive_wals(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_background_close_inactive_wals(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_prefix_seek_opt_in_only(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_prefix_seek_opt_in_only(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_log_readahead_size(opt: *mut rocksdb_options_t, v: usize);
    pub fn rocksdb_options_get_log_readahead_size(opt: *mut rocksdb_options_t) -> usize;
    pub fn rocksdb_options_set_best_efforts_recovery(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_best_efforts_recovery(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_max_bgerror_resume_count(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_max_bgerror_resume_count(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_bgerror_resume_retry_interval(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_bgerror_resume_retry_interval(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_allow_data_in_errors(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_allow_data_in_errors(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_db_host_id(opt: *mut rocksdb_options_t, v: *const libc::c_char);
    pub fn rocksdb_options_get_db_host_id(opt: *mut rocksdb_options_t, size: *mut usize) -> *const libc::c_char;
    pub fn rocksdb_options_set_lowest_used_cache_tier(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_lowest_used_cache_tier(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_enforce_single_del_contracts(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_enforce_single_del_contracts(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_daily_offpeak_time_utc(opt: *mut rocksdb_options_t, v: *const libc::c_char);
    pub fn rocksdb_options_get_daily_offpeak_time_utc(
        opt: *mut rocksdb_options_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_options_set_follower_refresh_catchup_period_ms(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_follower_refresh_catchup_period_ms(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_follower_catchup_retry_count(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_follower_catchup_retry_count(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_follower_catchup_retry_wait_ms(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_follower_catchup_retry_wait_ms(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_metadata_write_temperature(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_metadata_write_temperature(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_wal_write_temperature(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_wal_write_temperature(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_fast_sst_open(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_fast_sst_open(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_get_memtable_whole_key_filtering(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_target_file_size_is_upper_bound(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_target_file_size_is_upper_bound(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_strict_max_successive_merges(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_strict_max_successive_merges(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_paranoid_file_checks(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_paranoid_file_checks(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_verify_output_flags(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_verify_output_flags(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_force_consistency_checks(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_force_consistency_checks(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_disallow_memtable_writes(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_disallow_memtable_writes(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_sample_for_compression(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_sample_for_compression(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_last_level_temperature(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_last_level_temperature(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_default_write_temperature(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_default_write_temperature(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_default_temperature(opt: *mut rocksdb_options_t, v: libc::c_int);
    pub fn rocksdb_options_get_default_temperature(opt: *mut rocksdb_options_t) -> libc::c_int;
    pub fn rocksdb_options_set_preclude_last_level_data_seconds(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_preclude_last_level_data_seconds(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_preserve_internal_time_seconds(opt: *mut rocksdb_options_t, v: u64);
    pub fn rocksdb_options_get_preserve_internal_time_seconds(opt: *mut rocksdb_options_t) -> u64;
    pub fn rocksdb_options_set_enable_blob_direct_write(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_enable_blob_direct_write(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_blob_direct_write_partitions(opt: *mut rocksdb_options_t, v: u32);
    pub fn rocksdb_options_get_blob_direct_write_partitions(opt: *mut rocksdb_options_t) -> u32;
    pub fn rocksdb_options_set_memtable_protection_bytes_per_key(opt: *mut rocksdb_options_t, v: u32);
    pub fn rocksdb_options_get_memtable_protection_bytes_per_key(opt: *mut rocksdb_options_t) -> u32;
    pub fn rocksdb_options_set_persist_user_defined_timestamps(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_persist_user_defined_timestamps(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_block_protection_bytes_per_key(opt: *mut rocksdb_options_t, v: u8);
    pub fn rocksdb_options_get_block_protection_bytes_per_key(opt: *mut rocksdb_options_t) -> u8;
    pub fn rocksdb_options_set_bottommost_file_compaction_delay(opt: *mut rocksdb_options_t, v: u32);
    pub fn rocksdb_options_get_bottommost_file_compaction_delay(opt: *mut rocksdb_options_t) -> u32;
    pub fn rocksdb_options_set_paranoid_memory_checks(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_paranoid_memory_checks(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_memtable_verify_per_key_checksum_on_seek(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_memtable_verify_per_key_checksum_on_seek(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_cf_allow_ingest_behind(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_cf_allow_ingest_behind(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_memtable_batch_lookup_optimization(opt: *mut rocksdb_options_t, v: libc::c_uchar);
    pub fn rocksdb_options_get_memtable_batch_lookup_optimization(opt: *mut rocksdb_options_t) -> libc::c_uchar;
    pub fn rocksdb_options_set_memtable_max_range_deletions(opt: *mut rocksdb_options_t, v: u32);
    pub fn rocksdb_options_get_memtable_max_range_deletions(opt: *mut rocksdb_options_t) -> u32;
    pub fn rocksdb_options_set_uncache_aggressiveness(opt: *mut rocksdb_options_t, v: u32);
    pub fn rocksdb_options_get_uncache_aggressiveness(opt: *mut rocksdb_options_t) -> u32;
    pub fn rocksdb_writeoptions_set_sync(opt: *mut rocksdb_writeoptions_t, v: libc::c_uchar);
    pub fn rocksdb_writeoptions_get_sync(opt: *mut rocksdb_writeoptions_t) -> libc::c_uchar;
    pub fn rocksdb_writeoptions_disable_WAL(opt: *mut rocksdb_writeoptions_t, v: libc::c_int);
    pub fn rocksdb_writeoptions_get_disable_WAL(opt: *mut rocksdb_writeoptions_t) -> libc::c_uchar;
    pub fn rocksdb_writeoptions_set_ignore_missing_column_families(opt: *mut rocksdb_writeoptions_t, v: libc::c_uchar);
    pub fn rocksdb_writeoptions_get_ignore_missing_column_families(opt: *mut rocksdb_writeoptions_t) -> libc::c_uchar;
    pub fn rocksdb_writeoptions_set_no_slowdown(opt: *mut rocksdb_writeoptions_t, v: libc::c_uchar);
    pub fn rocksdb_writeoptions_get_no_slowdown(opt: *mut rocksdb_writeoptions_t) -> libc::c_uchar;
    pub fn rocksdb_writeoptions_set_low_pri(opt: *mut rocksdb_writeoptions_t, v: libc::c_uchar);
    pub fn rocksdb_writeoptions_get_low_pri(opt: *mut rocksdb_writeoptions_t) -> libc::c_uchar;
    pub fn rocksdb_writeoptions_set_memtable_insert_hint_per_batch(opt: *mut rocksdb_writeoptions_t, v: libc::c_uchar);
    pub fn rocksdb_writeoptions_get_memtable_insert_hint_per_batch(opt: *mut rocksdb_writeoptions_t) -> libc::c_uchar;
    pub fn rocksdb_writeoptions_set_rate_limiter_priority(opt: *mut rocksdb_writeoptions_t, v: libc::c_int);
    pub fn rocksdb_writeoptions_get_rate_limiter_priority(opt: *mut rocksdb_writeoptions_t) -> libc::c_int;
    pub fn rocksdb_writeoptions_set_protection_bytes_per_key(opt: *mut rocksdb_writeoptions_t, v: usize);
    pub fn rocksdb_writeoptions_get_protection_bytes_per_key(opt: *mut rocksdb_writeoptions_t) -> usize;
    pub fn rocksdb_writeoptions_set_io_activity(opt: *mut rocksdb_writeoptions_t, v: libc::c_int);
    pub fn rocksdb_writeoptions_get_io_activity(opt: *mut rocksdb_writeoptions_t) -> libc::c_int;
    pub fn rocksdb_flushoptions_set_wait(opt: *mut rocksdb_flushoptions_t, v: libc::c_uchar);
    pub fn rocksdb_flushoptions_get_wait(opt: *mut rocksdb_flushoptions_t) -> libc::c_uchar;
    pub fn rocksdb_flushoptions_set_allow_write_stall(opt: *mut rocksdb_flushoptions_t, v: libc::c_uchar);
    pub fn rocksdb_flushoptions_get_allow_write_stall(opt: *mut rocksdb_flushoptions_t) -> libc::c_uchar;
    pub fn rocksdb_flushoptions_set_force_atomic_flush(opt: *mut rocksdb_flushoptions_t, v: libc::c_uchar);
    pub fn rocksdb_flushoptions_get_force_atomic_flush(opt: *mut rocksdb_flushoptions_t) -> libc::c_uchar;
    pub fn rocksdb_flushoptions_set_listener_wait(opt: *mut rocksdb_flushoptions_t, v: libc::c_uchar);
    pub fn rocksdb_flushoptions_get_listener_wait(opt: *mut rocksdb_flushoptions_t) -> libc::c_uchar;
    pub fn rocksdb_flushwaloptions_set_sync(opt: *mut rocksdb_flushwaloptions_t, v: libc::c_uchar);
    pub fn rocksdb_flushwaloptions_get_sync(opt: *mut rocksdb_flushwaloptions_t) -> libc::c_uchar;
    pub fn rocksdb_flushwaloptions_set_rate_limiter_priority(opt: *mut rocksdb_flushwaloptions_t, v: libc::c_int);
    pub fn rocksdb_flushwaloptions_get_rate_limiter_priority(opt: *mut rocksdb_flushwaloptions_t) -> libc::c_int;
    pub fn rocksdb_envoptions_set_use_mmap_reads(opt: *mut rocksdb_envoptions_t, v: libc::c_uchar);
    pub fn rocksdb_envoptions_get_use_mmap_reads(opt: *mut rocksdb_envoptions_t) -> libc::c_uchar;
    pub fn rocksdb_envoptions_set_use_mmap_writes(opt: *mut rocksdb_envoptions_t, v: libc::c_uchar);
    pub fn rocksdb_envoptions_get_use_mmap_writes(opt: *mut rocksdb_envoptions_t) -> libc::c_uchar;
    pub fn rocksdb_envoptions_set_use_direct_reads(opt: *mut rocksdb_envoptions_t, v: libc::c_uchar);
    pub fn rocksdb_envoptions_get_use_direct_reads(opt: *mut rocksdb_envoptions_t) -> libc::c_uchar;
    pub fn rocksdb_envoptions_set_use_direct_writes(opt: *mut rocksdb_envoptions_t, v: libc::c_uchar);
    pub fn rocksdb_envoptions_get_use_direct_writes(opt: *mut rocksdb_envoptions_t) -> libc::c_uchar;
    pub fn rocksdb_envoptions_set_allow_fallocate(opt: *mut rocksdb_envoptions_t, v: libc::c_uchar);
    pub fn rocksdb_envoptions_get_allow_fallocate(opt: *mut rocksdb_envoptions_t) -> libc::c_uchar;
    pub fn rocksdb_envoptions_set_fd_cloexec(opt: *mut rocksdb_envoptions_t, v: libc::c_uchar);
    pub fn rocksdb_envoptions_get_fd_cloexec(opt: *mut rocksdb_envoptions_t) -> libc::c_uchar;
    pub fn rocksdb_envoptions_set_bytes_per_sync(opt: *mut rocksdb_envoptions_t, v: u64);
    pub fn rocksdb_envoptions_get_bytes_per_sync(opt: *mut rocksdb_envoptions_t) -> u64;
    pub fn rocksdb_envoptions_set_strict_bytes_per_sync(opt: *mut rocksdb_envoptions_t, v: libc::c_uchar);
    pub fn rocksdb_envoptions_get_strict_bytes_per_sync(opt: *mut rocksdb_envoptions_t) -> libc::c_uchar;
    pub fn rocksdb_envoptions_set_fallocate_with_keep_size(opt: *mut rocksdb_envoptions_t, v: libc::c_uchar);
    pub fn rocksdb_envoptions_get_fallocate_with_keep_size(opt: *mut rocksdb_envoptions_t) -> libc::c_uchar;
    pub fn rocksdb_envoptions_set_compaction_readahead_size(opt: *mut rocksdb_envoptions_t, v: usize);
    pub fn rocksdb_envoptions_get_compaction_readahead_size(opt: *mut rocksdb_envoptions_t) -> usize;
    pub fn rocksdb_envoptions_set_writable_file_max_buffer_size(opt: *mut rocksdb_envoptions_t, v: usize);
    pub fn rocksdb_envoptions_get_writable_file_max_buffer_size(opt: *mut rocksdb_envoptions_t) -> usize;
    pub fn rocksdb_trace_options_set_max_trace_file_size(opt: *mut rocksdb_trace_options_t, v: u64);
    pub fn rocksdb_trace_options_get_max_trace_file_size(opt: *mut rocksdb_trace_options_t) -> u64;
    pub fn rocksdb_trace_options_set_sampling_frequency(opt: *mut rocksdb_trace_options_t, v: u64);
    pub fn rocksdb_trace_options_get_sampling_frequency(opt: *mut rocksdb_trace_options_t) -> u64;
    pub fn rocksdb_trace_options_set_filter(opt: *mut rocksdb_trace_options_t, v: u64);
    pub fn rocksdb_trace_options_get_filter(opt: *mut rocksdb_trace_options_t) -> u64;
    pub fn rocksdb_trace_options_set_preserve_write_order(opt: *mut rocksdb_trace_options_t, v: libc::c_uchar);
    pub fn rocksdb_trace_options_get_preserve_write_order(opt: *mut rocksdb_trace_options_t) -> libc::c_uchar;
    pub fn rocksdb_block_cache_trace_options_set_sampling_frequency(
        opt: *mut rocksdb_block_cache_trace_options_t,
        v: u64,
    );
    pub fn rocksdb_block_cache_trace_options_get_sampling_frequency(
        opt: *mut rocksdb_block_cache_trace_options_t,
    ) -> u64;
    pub fn rocksdb_block_cache_trace_writer_options_set_max_trace_file_size(
        opt: *mut rocksdb_block_cache_trace_writer_options_t,
        v: u64,
    );
    pub fn rocksdb_block_cache_trace_writer_options_get_max_trace_file_size(
        opt: *mut rocksdb_block_cache_trace_writer_options_t,
    ) -> u64;
    pub fn rocksdb_compaction_options_set_compression(opt: *mut rocksdb_compaction_options_t, v: libc::c_int);
    pub fn rocksdb_compaction_options_get_compression(opt: *mut rocksdb_compaction_options_t) -> libc::c_int;
    pub fn rocksdb_compaction_options_set_output_file_size_limit(opt: *mut rocksdb_compaction_options_t, v: u64);
    pub fn rocksdb_compaction_options_get_output_file_size_limit(opt: *mut rocksdb_compaction_options_t) -> u64;
    pub fn rocksdb_compaction_options_set_max_subcompactions(opt: *mut rocksdb_compaction_options_t, v: u32);
    pub fn rocksdb_compaction_options_get_max_subcompactions(opt: *mut rocksdb_compaction_options_t) -> u32;
    pub fn rocksdb_compaction_options_set_output_temperature_override(
        opt: *mut rocksdb_compaction_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_compaction_options_get_output_temperature_override(
        opt: *mut rocksdb_compaction_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_compaction_options_set_allow_trivial_move(opt: *mut rocksdb_compaction_options_t, v: libc::c_uchar);
    pub fn rocksdb_compaction_options_get_allow_trivial_move(opt: *mut rocksdb_compaction_options_t) -> libc::c_uchar;
    pub fn rocksdb_compactoptions_set_blob_garbage_collection_policy(
        opt: *mut rocksdb_compactoptions_t,
        v: libc::c_int,
    );
    pub fn rocksdb_compactoptions_get_blob_garbage_collection_policy(opt: *mut rocksdb_compactoptions_t)
    -> libc::c_int;
    pub fn rocksdb_compactoptions_set_blob_garbage_collection_age_cutoff(opt: *mut rocksdb_compactoptions_t, v: f64);
    pub fn rocksdb_compactoptions_get_blob_garbage_collection_age_cutoff(opt: *mut rocksdb_compactoptions_t) -> f64;
    pub fn rocksdb_ingestexternalfileoptions_get_move_files(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_set_link_files(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_link_files(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_set_failed_move_fall_back_to_copy(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_failed_move_fall_back_to_copy(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_get_snapshot_consistency(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_get_allow_global_seqno(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_get_allow_blocking_flush(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_get_ingest_behind(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_set_write_global_seqno(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_write_global_seqno(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_set_verify_checksums_before_ingest(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_verify_checksums_before_ingest(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_set_verify_checksums_readahead_size(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: usize,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_verify_checksums_readahead_size(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> usize;
    pub fn rocksdb_ingestexternalfileoptions_set_verify_file_checksum(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_verify_file_checksum(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_get_fail_if_not_bottommost_level(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_set_allow_db_generated_files(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_allow_db_generated_files(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_set_fill_cache(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_fill_cache(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_set_prefetch_lmax_index_and_filter_blocks(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_prefetch_lmax_index_and_filter_blocks(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_ingestexternalfileoptions_set_file_opening_threads(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
        v: libc::c_int,
    );
    pub fn rocksdb_ingestexternalfileoptions_get_file_opening_threads(
        opt: *mut rocksdb_ingestexternalfileoptions_t,
    ) -> libc::c_int;
    pub fn rocksdb_open_and_compact_options_get_allow_resumption(
        opt: *mut rocksdb_open_and_compact_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_import_column_family_options_get_move_files(
        opt: *mut rocksdb_import_column_family_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_size_approximation_options_set_include_memtables(
        opt: *mut rocksdb_size_approximation_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_size_approximation_options_get_include_memtables(
        opt: *mut rocksdb_size_approximation_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_size_approximation_options_set_include_files(
        opt: *mut rocksdb_size_approximation_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_size_approximation_options_get_include_files(
        opt: *mut rocksdb_size_approximation_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_size_approximation_options_set_include_blob_files(
        opt: *mut rocksdb_size_approximation_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_size_approximation_options_get_include_blob_files(
        opt: *mut rocksdb_size_approximation_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_size_approximation_options_set_files_size_error_margin(
        opt: *mut rocksdb_size_approximation_options_t,
        v: f64,
    );
    pub fn rocksdb_size_approximation_options_get_files_size_error_margin(
        opt: *mut rocksdb_size_approximation_options_t,
    ) -> f64;
    pub fn rocksdb_livefiles_storage_info_options_set_include_checksum_info(
        opt: *mut rocksdb_livefiles_storage_info_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_livefiles_storage_info_options_get_include_checksum_info(
        opt: *mut rocksdb_livefiles_storage_info_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_livefiles_storage_info_options_set_wal_size_for_flush(
        opt: *mut rocksdb_livefiles_storage_info_options_t,
        v: u64,
    );
    pub fn rocksdb_livefiles_storage_info_options_get_wal_size_for_flush(
        opt: *mut rocksdb_livefiles_storage_info_options_t,
    ) -> u64;
    pub fn rocksdb_livefiles_storage_info_options_set_atomic_flush(
        opt: *mut rocksdb_livefiles_storage_info_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_livefiles_storage_info_options_get_atomic_flush(
        opt: *mut rocksdb_livefiles_storage_info_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_column_family_metadata_options_set_level(
        opt: *mut rocksdb_column_family_metadata_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_column_family_metadata_options_get_level(
        opt: *mut rocksdb_column_family_metadata_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_wait_for_compact_options_set_wait_for_purge(
        opt: *mut rocksdb_wait_for_compact_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_wait_for_compact_options_get_wait_for_purge(
        opt: *mut rocksdb_wait_for_compact_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_cache_index_and_filter_blocks(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_cache_index_and_filter_blocks(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_cache_index_and_filter_blocks_with_high_priority(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_pin_l0_filter_and_index_blocks_in_cache(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_pin_top_level_index_and_filter(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_pin_top_level_index_and_filter(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_index_type(opt: *mut rocksdb_block_based_table_options_t, v: libc::c_int);
    pub fn rocksdb_block_based_options_get_index_type(opt: *mut rocksdb_block_based_table_options_t) -> libc::c_int;
    pub fn rocksdb_block_based_options_set_index_block_search_type(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_get_index_block_search_type(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_block_based_options_set_data_block_index_type(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_get_data_block_index_type(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_block_based_options_set_data_block_hash_table_util_ratio(
        opt: *mut rocksdb_block_based_table_options_t,
        v: f64,
    );
    pub fn rocksdb_block_based_options_get_data_block_hash_table_util_ratio(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> f64;
    pub fn rocksdb_block_based_options_set_checksum(opt: *mut rocksdb_block_based_table_options_t, v: libc::c_char);
    pub fn rocksdb_block_based_options_get_checksum(opt: *mut rocksdb_block_based_table_options_t) -> libc::c_int;
    pub fn rocksdb_block_based_options_set_no_block_cache(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_no_block_cache(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_block_size(opt: *mut rocksdb_block_based_table_options_t, v: usize);
    pub fn rocksdb_block_based_options_get_block_size(opt: *mut rocksdb_block_based_table_options_t) -> u64;
    pub fn rocksdb_block_based_options_set_block_size_deviation(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_get_block_size_deviation(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_block_based_options_set_block_restart_interval(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_get_block_restart_interval(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_block_based_options_set_index_block_restart_interval(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_get_index_block_restart_interval(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_block_based_options_set_metadata_block_size(opt: *mut rocksdb_block_based_table_options_t, v: u64);
    pub fn rocksdb_block_based_options_get_metadata_block_size(opt: *mut rocksdb_block_based_table_options_t) -> u64;
    pub fn rocksdb_block_based_options_set_partition_filters(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_partition_filters(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_decouple_partitioned_filters(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_decouple_partitioned_filters(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_optimize_filters_for_memory(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_optimize_filters_for_memory(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_use_delta_encoding(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_use_delta_encoding(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_use_udi_as_primary_index(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_use_udi_as_primary_index(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_fail_if_no_udi_on_open(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_fail_if_no_udi_on_open(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_whole_key_filtering(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_whole_key_filtering(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_detect_filter_construct_corruption(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_detect_filter_construct_corruption(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_verify_compression(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_verify_compression(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_read_amp_bytes_per_bit(
        opt: *mut rocksdb_block_based_table_options_t,
        v: u32,
    );
    pub fn rocksdb_block_based_options_get_read_amp_bytes_per_bit(opt: *mut rocksdb_block_based_table_options_t)
    -> u32;
    pub fn rocksdb_block_based_options_set_format_version(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_get_format_version(opt: *mut rocksdb_block_based_table_options_t) -> u32;
    pub fn rocksdb_block_based_options_set_separate_key_value_in_data_block(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_separate_key_value_in_data_block(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_uniform_cv_threshold(opt: *mut rocksdb_block_based_table_options_t, v: f64);
    pub fn rocksdb_block_based_options_get_uniform_cv_threshold(opt: *mut rocksdb_block_based_table_options_t) -> f64;
    pub fn rocksdb_block_based_options_set_enable_index_compression(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_block_based_options_get_enable_index_compression(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_block_align(opt: *mut rocksdb_block_based_table_options_t, v: libc::c_uchar);
    pub fn rocksdb_block_based_options_get_block_align(opt: *mut rocksdb_block_based_table_options_t) -> libc::c_uchar;
    pub fn rocksdb_block_based_options_set_super_block_alignment_size(
        opt: *mut rocksdb_block_based_table_options_t,
        v: usize,
    );
    pub fn rocksdb_block_based_options_get_super_block_alignment_size(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> usize;
    pub fn rocksdb_block_based_options_set_super_block_alignment_space_overhead_ratio(
        opt: *mut rocksdb_block_based_table_options_t,
        v: usize,
    );
    pub fn rocksdb_block_based_options_get_super_block_alignment_space_overhead_ratio(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> usize;
    pub fn rocksdb_block_based_options_set_index_shortening(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_get_index_shortening(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_block_based_options_set_max_auto_readahead_size(
        opt: *mut rocksdb_block_based_table_options_t,
        v: usize,
    );
    pub fn rocksdb_block_based_options_get_max_auto_readahead_size(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> usize;
    pub fn rocksdb_block_based_options_set_prepopulate_block_cache(
        opt: *mut rocksdb_block_based_table_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_block_based_options_get_prepopulate_block_cache(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_block_based_options_set_initial_auto_readahead_size(
        opt: *mut rocksdb_block_based_table_options_t,
        v: usize,
    );
    pub fn rocksdb_block_based_options_get_initial_auto_readahead_size(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> usize;
    pub fn rocksdb_block_based_options_set_num_file_reads_for_auto_readahead(
        opt: *mut rocksdb_block_based_table_options_t,
        v: u64,
    );
    pub fn rocksdb_block_based_options_get_num_file_reads_for_auto_readahead(
        opt: *mut rocksdb_block_based_table_options_t,
    ) -> u64;
    pub fn rocksdb_cuckoo_options_set_hash_table_ratio(opt: *mut rocksdb_cuckoo_table_options_t, v: f64);
    pub fn rocksdb_cuckoo_options_get_hash_table_ratio(opt: *mut rocksdb_cuckoo_table_options_t) -> f64;
    pub fn rocksdb_cuckoo_options_set_max_search_depth(opt: *mut rocksdb_cuckoo_table_options_t, v: u32);
    pub fn rocksdb_cuckoo_options_get_max_search_depth(opt: *mut rocksdb_cuckoo_table_options_t) -> u32;
    pub fn rocksdb_cuckoo_options_set_cuckoo_block_size(opt: *mut rocksdb_cuckoo_table_options_t, v: u32);
    pub fn rocksdb_cuckoo_options_get_cuckoo_block_size(opt: *mut rocksdb_cuckoo_table_options_t) -> u32;
    pub fn rocksdb_cuckoo_options_set_identity_as_first_hash(
        opt: *mut rocksdb_cuckoo_table_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_cuckoo_options_get_identity_as_first_hash(opt: *mut rocksdb_cuckoo_table_options_t)
    -> libc::c_uchar;
    pub fn rocksdb_cuckoo_options_set_use_module_hash(opt: *mut rocksdb_cuckoo_table_options_t, v: libc::c_uchar);
    pub fn rocksdb_cuckoo_options_get_use_module_hash(opt: *mut rocksdb_cuckoo_table_options_t) -> libc::c_uchar;
    pub fn rocksdb_universal_compaction_options_set_max_read_amp(
        opt: *mut rocksdb_universal_compaction_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_universal_compaction_options_get_max_read_amp(
        opt: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_universal_compaction_options_set_allow_trivial_move(
        opt: *mut rocksdb_universal_compaction_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_universal_compaction_options_get_allow_trivial_move(
        opt: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_universal_compaction_options_set_incremental(
        opt: *mut rocksdb_universal_compaction_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_universal_compaction_options_get_incremental(
        opt: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_universal_compaction_options_set_reduce_file_locking(
        opt: *mut rocksdb_universal_compaction_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_universal_compaction_options_get_reduce_file_locking(
        opt: *mut rocksdb_universal_compaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_fifo_compaction_options_set_age_for_warm(opt: *mut rocksdb_fifo_compaction_options_t, v: u64);
    pub fn rocksdb_fifo_compaction_options_get_age_for_warm(opt: *mut rocksdb_fifo_compaction_options_t) -> u64;
    pub fn rocksdb_fifo_compaction_options_set_allow_trivial_copy_when_change_temperature(
        opt: *mut rocksdb_fifo_compaction_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_fifo_compaction_options_get_allow_trivial_copy_when_change_temperature(
        opt: *mut rocksdb_fifo_compaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_fifo_compaction_options_set_trivial_copy_buffer_size(
        opt: *mut rocksdb_fifo_compaction_options_t,
        v: u64,
    );
    pub fn rocksdb_fifo_compaction_options_get_trivial_copy_buffer_size(
        opt: *mut rocksdb_fifo_compaction_options_t,
    ) -> u64;
    pub fn rocksdb_backup_engine_options_set_io_buffer_size(opt: *mut rocksdb_backup_engine_options_t, v: u64);
    pub fn rocksdb_backup_engine_options_get_io_buffer_size(opt: *mut rocksdb_backup_engine_options_t) -> u64;
    pub fn rocksdb_backup_engine_options_set_backup_rate_limit(opt: *mut rocksdb_backup_engine_options_t, v: u64);
    pub fn rocksdb_backup_engine_options_get_backup_rate_limit(opt: *mut rocksdb_backup_engine_options_t) -> u64;
    pub fn rocksdb_backup_engine_options_set_max_background_operations(
        opt: *mut rocksdb_backup_engine_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_backup_engine_options_get_max_background_operations(
        opt: *mut rocksdb_backup_engine_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_backup_engine_options_set_backup_dir(
        opt: *mut rocksdb_backup_engine_options_t,
        v: *const libc::c_char,
    );
    pub fn rocksdb_backup_engine_options_get_backup_dir(
        opt: *mut rocksdb_backup_engine_options_t,
        size: *mut usize,
    ) -> *const libc::c_char;
    pub fn rocksdb_backup_engine_options_set_share_table_files(
        opt: *mut rocksdb_backup_engine_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_backup_engine_options_get_share_table_files(
        opt: *mut rocksdb_backup_engine_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_backup_engine_options_set_sync(opt: *mut rocksdb_backup_engine_options_t, v: libc::c_uchar);
    pub fn rocksdb_backup_engine_options_get_sync(opt: *mut rocksdb_backup_engine_options_t) -> libc::c_uchar;
    pub fn rocksdb_backup_engine_options_set_destroy_old_data(
        opt: *mut rocksdb_backup_engine_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_backup_engine_options_get_destroy_old_data(
        opt: *mut rocksdb_backup_engine_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_backup_engine_options_set_backup_log_files(
        opt: *mut rocksdb_backup_engine_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_backup_engine_options_get_backup_log_files(
        opt: *mut rocksdb_backup_engine_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_backup_engine_options_set_restore_rate_limit(opt: *mut rocksdb_backup_engine_options_t, v: u64);
    pub fn rocksdb_backup_engine_options_get_restore_rate_limit(opt: *mut rocksdb_backup_engine_options_t) -> u64;
    pub fn rocksdb_backup_engine_options_set_share_files_with_checksum(
        opt: *mut rocksdb_backup_engine_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_backup_engine_options_get_share_files_with_checksum(
        opt: *mut rocksdb_backup_engine_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_backup_engine_options_set_callback_trigger_interval_size(
        opt: *mut rocksdb_backup_engine_options_t,
        v: u64,
    );
    pub fn rocksdb_backup_engine_options_get_callback_trigger_interval_size(
        opt: *mut rocksdb_backup_engine_options_t,
    ) -> u64;
    pub fn rocksdb_backup_engine_options_set_max_valid_backups_to_open(
        opt: *mut rocksdb_backup_engine_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_backup_engine_options_get_max_valid_backups_to_open(
        opt: *mut rocksdb_backup_engine_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_backup_engine_options_set_share_files_with_checksum_naming(
        opt: *mut rocksdb_backup_engine_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_backup_engine_options_get_share_files_with_checksum_naming(
        opt: *mut rocksdb_backup_engine_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_backup_engine_options_set_schema_version(opt: *mut rocksdb_backup_engine_options_t, v: libc::c_int);
    pub fn rocksdb_backup_engine_options_get_schema_version(opt: *mut rocksdb_backup_engine_options_t) -> libc::c_int;
    pub fn rocksdb_backup_engine_options_set_current_temperatures_override_manifest(
        opt: *mut rocksdb_backup_engine_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_backup_engine_options_get_current_temperatures_override_manifest(
        opt: *mut rocksdb_backup_engine_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_create_backup_options_set_decrease_background_thread_cpu_priority(
        opt: *mut rocksdb_create_backup_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_create_backup_options_get_decrease_background_thread_cpu_priority(
        opt: *mut rocksdb_create_backup_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_create_backup_options_set_background_thread_cpu_priority(
        opt: *mut rocksdb_create_backup_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_create_backup_options_get_background_thread_cpu_priority(
        opt: *mut rocksdb_create_backup_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_create_backup_options_set_flush_before_backup(
        opt: *mut rocksdb_create_backup_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_create_backup_options_get_flush_before_backup(
        opt: *mut rocksdb_create_backup_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_create_backup_options_set_atomic_flush(opt: *mut rocksdb_create_backup_options_t, v: libc::c_uchar);
    pub fn rocksdb_create_backup_options_get_atomic_flush(opt: *mut rocksdb_create_backup_options_t) -> libc::c_uchar;
    pub fn rocksdb_restore_options_set_keep_log_files(opt: *mut rocksdb_restore_options_t, v: libc::c_int);
    pub fn rocksdb_restore_options_get_keep_log_files(opt: *mut rocksdb_restore_options_t) -> libc::c_uchar;
    pub fn rocksdb_restore_options_set_mode(opt: *mut rocksdb_restore_options_t, v: libc::c_int);
    pub fn rocksdb_restore_options_get_mode(opt: *mut rocksdb_restore_options_t) -> libc::c_int;
    pub fn rocksdb_transactiondb_options_set_max_num_locks(opt: *mut rocksdb_transactiondb_options_t, v: i64);
    pub fn rocksdb_transactiondb_options_get_max_num_locks(opt: *mut rocksdb_transactiondb_options_t) -> i64;
    pub fn rocksdb_transactiondb_options_set_max_num_deadlocks(opt: *mut rocksdb_transactiondb_options_t, v: u32);
    pub fn rocksdb_transactiondb_options_get_max_num_deadlocks(opt: *mut rocksdb_transactiondb_options_t) -> u32;
    pub fn rocksdb_transactiondb_options_set_num_stripes(opt: *mut rocksdb_transactiondb_options_t, v: usize);
    pub fn rocksdb_transactiondb_options_get_num_stripes(opt: *mut rocksdb_transactiondb_options_t) -> usize;
    pub fn rocksdb_transactiondb_options_set_transaction_lock_timeout(
        opt: *mut rocksdb_transactiondb_options_t,
        v: i64,
    );
    pub fn rocksdb_transactiondb_options_get_transaction_lock_timeout(opt: *mut rocksdb_transactiondb_options_t)
    -> i64;
    pub fn rocksdb_transactiondb_options_set_default_lock_timeout(opt: *mut rocksdb_transactiondb_options_t, v: i64);
    pub fn rocksdb_transactiondb_options_get_default_lock_timeout(opt: *mut rocksdb_transactiondb_options_t) -> i64;
    pub fn rocksdb_transactiondb_options_set_write_policy(opt: *mut rocksdb_transactiondb_options_t, v: libc::c_int);
    pub fn rocksdb_transactiondb_options_get_write_policy(opt: *mut rocksdb_transactiondb_options_t) -> libc::c_int;
    pub fn rocksdb_transactiondb_options_set_rollback_merge_operands(
        opt: *mut rocksdb_transactiondb_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_transactiondb_options_get_rollback_merge_operands(
        opt: *mut rocksdb_transactiondb_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_transactiondb_options_set_use_per_key_point_lock_mgr(
        opt: *mut rocksdb_transactiondb_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_transactiondb_options_get_use_per_key_point_lock_mgr(
        opt: *mut rocksdb_transactiondb_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_transactiondb_options_set_skip_concurrency_control(
        opt: *mut rocksdb_transactiondb_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_transactiondb_options_get_skip_concurrency_control(
        opt: *mut rocksdb_transactiondb_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_transactiondb_options_set_default_write_batch_flush_threshold(
        opt: *mut rocksdb_transactiondb_options_t,
        v: i64,
    );
    pub fn rocksdb_transactiondb_options_get_default_write_batch_flush_threshold(
        opt: *mut rocksdb_transactiondb_options_t,
    ) -> i64;
    pub fn rocksdb_transactiondb_options_set_enable_udt_validation(
        opt: *mut rocksdb_transactiondb_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_transactiondb_options_get_enable_udt_validation(
        opt: *mut rocksdb_transactiondb_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_transactiondb_options_set_txn_commit_bypass_memtable_threshold(
        opt: *mut rocksdb_transactiondb_options_t,
        v: u32,
    );
    pub fn rocksdb_transactiondb_options_get_txn_commit_bypass_memtable_threshold(
        opt: *mut rocksdb_transactiondb_options_t,
    ) -> u32;
    pub fn rocksdb_transaction_options_set_set_snapshot(opt: *mut rocksdb_transaction_options_t, v: libc::c_uchar);
    pub fn rocksdb_transaction_options_get_set_snapshot(opt: *mut rocksdb_transaction_options_t) -> libc::c_uchar;
    pub fn rocksdb_transaction_options_set_deadlock_detect(opt: *mut rocksdb_transaction_options_t, v: libc::c_uchar);
    pub fn rocksdb_transaction_options_get_deadlock_detect(opt: *mut rocksdb_transaction_options_t) -> libc::c_uchar;
    pub fn rocksdb_transaction_options_set_use_only_the_last_commit_time_batch_for_recovery(
        opt: *mut rocksdb_transaction_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_transaction_options_get_use_only_the_last_commit_time_batch_for_recovery(
        opt: *mut rocksdb_transaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_transaction_options_set_lock_timeout(opt: *mut rocksdb_transaction_options_t, v: i64);
    pub fn rocksdb_transaction_options_get_lock_timeout(opt: *mut rocksdb_transaction_options_t) -> i64;
    pub fn rocksdb_transaction_options_set_deadlock_timeout_us(opt: *mut rocksdb_transaction_options_t, v: i64);
    pub fn rocksdb_transaction_options_get_deadlock_timeout_us(opt: *mut rocksdb_transaction_options_t) -> i64;
    pub fn rocksdb_transaction_options_set_expiration(opt: *mut rocksdb_transaction_options_t, v: i64);
    pub fn rocksdb_transaction_options_get_expiration(opt: *mut rocksdb_transaction_options_t) -> i64;
    pub fn rocksdb_transaction_options_set_deadlock_detect_depth(opt: *mut rocksdb_transaction_options_t, v: i64);
    pub fn rocksdb_transaction_options_get_deadlock_detect_depth(opt: *mut rocksdb_transaction_options_t) -> i64;
    pub fn rocksdb_transaction_options_set_max_write_batch_size(opt: *mut rocksdb_transaction_options_t, v: usize);
    pub fn rocksdb_transaction_options_get_max_write_batch_size(opt: *mut rocksdb_transaction_options_t) -> usize;
    pub fn rocksdb_transaction_options_set_skip_concurrency_control(
        opt: *mut rocksdb_transaction_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_transaction_options_get_skip_concurrency_control(
        opt: *mut rocksdb_transaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_transaction_options_set_skip_prepare(opt: *mut rocksdb_transaction_options_t, v: libc::c_uchar);
    pub fn rocksdb_transaction_options_get_skip_prepare(opt: *mut rocksdb_transaction_options_t) -> libc::c_uchar;
    pub fn rocksdb_transaction_options_set_write_batch_flush_threshold(opt: *mut rocksdb_transaction_options_t, v: i64);
    pub fn rocksdb_transaction_options_get_write_batch_flush_threshold(opt: *mut rocksdb_transaction_options_t) -> i64;
    pub fn rocksdb_transaction_options_set_write_batch_track_timestamp_size(
        opt: *mut rocksdb_transaction_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_transaction_options_get_write_batch_track_timestamp_size(
        opt: *mut rocksdb_transaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_transaction_options_set_commit_bypass_memtable(
        opt: *mut rocksdb_transaction_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_transaction_options_get_commit_bypass_memtable(
        opt: *mut rocksdb_transaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_transaction_options_set_large_txn_commit_optimize_threshold(
        opt: *mut rocksdb_transaction_options_t,
        v: u32,
    );
    pub fn rocksdb_transaction_options_get_large_txn_commit_optimize_threshold(
        opt: *mut rocksdb_transaction_options_t,
    ) -> u32;
    pub fn rocksdb_transaction_options_set_large_txn_commit_optimize_byte_threshold(
        opt: *mut rocksdb_transaction_options_t,
        v: u64,
    );
    pub fn rocksdb_transaction_options_get_large_txn_commit_optimize_byte_threshold(
        opt: *mut rocksdb_transaction_options_t,
    ) -> u64;
    pub fn rocksdb_optimistictransaction_options_set_set_snapshot(
        opt: *mut rocksdb_optimistictransaction_options_t,
        v: libc::c_uchar,
    );
    pub fn rocksdb_optimistictransaction_options_get_set_snapshot(
        opt: *mut rocksdb_optimistictransaction_options_t,
    ) -> libc::c_uchar;
    pub fn rocksdb_optimistictransactiondb_options_set_validate_policy(
        opt: *mut rocksdb_optimistictransactiondb_options_t,
        v: libc::c_int,
    );
    pub fn rocksdb_optimistictransactiondb_options_get_validate_policy(
        opt: *mut rocksdb_optimistictransactiondb_options_t,
    ) -> libc::c_int;
    pub fn rocksdb_optimistictransactiondb_options_set_occ_lock_buckets(
        opt: *mut rocksdb_optimistictransactiondb_options_t,
        v: u32,
    );
    pub fn rocksdb_optimistictransactiondb_options_get_occ_lock_buckets(
        opt: *mut rocksdb_optimistictransactiondb_options_t,
    ) -> u32;
}
