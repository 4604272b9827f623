/// The controllers of Services of the type LoadBalancer.
package let loadBalancerControllers: [any Controller] = [
  LoadBalancerController(), SharedAddressController(),
]
