import{j as p,k as t}from"./index-B1rfF1z3.js";const s=(r,a,g)=>p("api/clew/graph",{...t(r),...a?{service:a}:{}},g);export{s as g};
