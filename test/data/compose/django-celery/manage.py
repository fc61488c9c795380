print("manage the shop")
