// This target has no interface. It acts before `main`, in the program that links it.
