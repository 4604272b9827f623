/// The controllers that every control-plane node runs while muster runs Kubernetes.
package let allControllers: [any Controller] =
  nodeControllers + addOnControllers + volumeControllers + ingressControllers
  + loadBalancerControllers
