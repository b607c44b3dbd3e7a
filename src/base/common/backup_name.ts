/**
 * The names of backups of the metadata, in Rockpool's format and in Alluxio's. Pure.
 * @module
 */
export const BACKUP_NAME = /^alluxio-backup-\d+-\d+-\d+-\d+\.(rockpool|gz)$/;
