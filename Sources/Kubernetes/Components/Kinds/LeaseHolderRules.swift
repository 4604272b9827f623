import Membership

/// The controller manager and the scheduler.
final class LeaseHolderRules: ComponentRules {
  /// While it starts or holds its lease, it may end because its only API server restarts.
  override var mayEndWith: Component? { .apiserver }
}
