import AddOnControllers
package import ControllerKit
import IngressRules
import LoadBalancerRules
import NodeControllers
import VolumeRules

/// The controllers that every control-plane node runs while muster runs Kubernetes.
package let allControllers: [any Controller] =
  nodeControllers + addOnControllers + volumeControllers + ingressControllers
  + loadBalancerControllers
