/// The controllers of volumes, their moves and their backups.
package let volumeControllers: [any Controller] = [
  VolumeController(),
  TransferController(),
  BackupController(),
]
