# One pod on Azure, with a workload identity.
mode: single
storage:
  azure: {container: traces, accountName: shop, workloadIdentity: {enabled: true, clientID: 00000000-0000-0000-0000-000000000000}}
