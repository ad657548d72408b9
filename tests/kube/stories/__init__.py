"""Stories: scenarios that run one after the other against the chart's replicas, under load."""
